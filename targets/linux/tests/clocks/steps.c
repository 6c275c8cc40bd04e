// Starts children that poll the monotonic clock. Prints "ready" once they all run, and "back" for
// each child that saw the clock go back. The children end when standard input is closed.
#include <poll.h>
#include <stdio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static long long monotonic_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000000LL + now.tv_nsec;
}

static int watch_clock(void) {
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    for (long long last = 0;;) {
        int is_closed = poll(&input, 1, 1) > 0;
        long long now = monotonic_ns();
        if (now < last) return puts("back") < 0;
        if (is_closed) return 0;
        last = now;
    }
}

int main(void) {
    for (int child = 0; child < 30; child++)
        if (fork() == 0) return watch_clock();
    puts("ready");
    fflush(stdout);
    while (wait(NULL) > 0) {
    }
    return 0;
}
