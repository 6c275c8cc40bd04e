// Has no signal handler, and so exits if its wait is interrupted.
#include <stdio.h>
#include <sys/epoll.h>

void tick(void) {}

int main(void) {
    struct epoll_event event;
    int poller = epoll_create1(0);
    while (epoll_wait(poller, &event, 1, 200) == 0) tick();
    perror("epoll_wait");
    return 1;
}
