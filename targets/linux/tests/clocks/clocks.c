/* Answers every line with what it was shown when it began, and what its clocks show now.
   With an argument it asks the kernel by itself and not the C library. */
#include <stdio.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static long long read_clock(clockid_t clock, int by_call) {
    struct timespec now;
    if (by_call) {
        syscall(SYS_clock_gettime, clock, &now);
    } else {
        clock_gettime(clock, &now);
    }
    return now.tv_sec * 1000000000LL + now.tv_nsec;
}

int main(int count, char **arguments) {
    (void)arguments;
    int by_call = count > 1;
    long long began = read_clock(CLOCK_REALTIME, by_call);
    char line[16];
    while (fgets(line, sizeof line, stdin)) {
        long long wall = read_clock(CLOCK_REALTIME, by_call);
        long long monotonic = read_clock(CLOCK_MONOTONIC, by_call);
        printf("%lld %lld %lld\n", began, wall, monotonic);
        fflush(stdout);
    }
    return 0;
}
