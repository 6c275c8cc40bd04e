/* Waits until an absolute time in the way that each line names, and answers with the nanoseconds
   that its clock shows beyond the deadline, and the error if there was one.

   sleep, futex, timer   50 ms on the monotonic clock; wall: a futex on the wall clock
   woken, signal         an hour, which another thread ends with a futex wake-up or a signal */
#define _GNU_SOURCE
#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

static sem_t semaphore;
static pthread_t main_thread;
static _Atomic int is_over;

static long long now(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return time.tv_sec * 1000000000LL + time.tv_nsec;
}

static void ignore(int signal) { (void)signal; }

static void *end_wait(void *by_signal) {
    while (usleep(20000), !is_over) {
        if (!by_signal) {
            sem_post(&semaphore);
            break;
        }
        pthread_kill(main_thread, SIGUSR1);
    }
    return NULL;
}

static int wait_for_timer(struct timespec deadline) {
    int timer = timerfd_create(CLOCK_MONOTONIC, 0);
    struct itimerspec new = {.it_value = deadline}, old = {.it_value = {1, 0}};
    unsigned long long expirations;
    int failed = timerfd_settime(timer, TFD_TIMER_ABSTIME, &new, &old) || old.it_value.tv_sec ||
                 read(timer, &expirations, sizeof expirations) < 0;
    close(timer);
    return failed;
}

int main(void) {
    char way[16];
    main_thread = pthread_self();
    signal(SIGUSR1, ignore);
    sem_init(&semaphore, 0, 0);
    while (scanf("%15s", way) == 1) {
        int by_signal = !strcmp(way, "signal"), is_ended = by_signal || !strcmp(way, "woken");
        clockid_t clock = strcmp(way, "wall") ? CLOCK_MONOTONIC : CLOCK_REALTIME;
        long long until = now(clock) + (is_ended ? 3600000000000LL : 50000000LL);
        struct timespec deadline = {until / 1000000000LL, until % 1000000000LL};
        pthread_t other;
        is_over = 0;
        if (is_ended) pthread_create(&other, NULL, end_wait, by_signal ? way : NULL);
        int error;
        if (by_signal || !strcmp(way, "sleep")) {
            error = clock_nanosleep(clock, TIMER_ABSTIME, &deadline, NULL);
        } else if (!strcmp(way, "timer")) {
            error = wait_for_timer(deadline);
        } else {
            error = sem_clockwait(&semaphore, clock, &deadline) ? errno : 0;
        }
        long long late = now(clock) - until;
        is_over = 1;
        if (is_ended) pthread_join(other, NULL);
        printf("%lld %d\n", late, error);
        fflush(stdout);
    }
    return 0;
}
