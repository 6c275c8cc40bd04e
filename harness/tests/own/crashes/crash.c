// crash MODE: fails in one way, so that tests can read what the runtime prints.
#include <assert.h>
#include <limits.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int term;

void *bump_term(void *unused) {
    term++;
    return unused;
}

int read_past_end(char *buffer) { return buffer[8]; }

int read_after_free(char *buffer) {
    free(buffer);
    return buffer[0];
}

int main(int count, char **arguments) {
    const char *mode = arguments[count - 1];
    assert(strcmp(mode, "assert"));
    if (!strcmp(mode, "overflow")) return read_past_end(malloc(8));
    if (!strcmp(mode, "freed")) return read_after_free(malloc(8));
    if (!strcmp(mode, "null")) return read_past_end(NULL);
    if (!strcmp(mode, "twice")) {
        char *buffer = malloc(8);
        return read_after_free(buffer) + read_after_free(buffer);
    }
    if (!strcmp(mode, "signed")) term = INT_MAX;
    pthread_t thread;
    pthread_create(&thread, NULL, bump_term, NULL);
    usleep(100000);
    bump_term(NULL);
    return pthread_join(thread, NULL);
}
