// Locks between processes, and on what is not a file. Each function is one test, which the first argument names.
#define _GNU_SOURCE
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define FAILS(call, number) assert((call) == -1 && errno == (number))

static int lock(int file, int command, int kind, int at) {
    return fcntl(file, command, &(struct flock){.l_type = kind, .l_start = at, .l_len = 1});
}

static void nothing(int signal) {}

// Each process locks one byte, and then the next one's. Returns how many get EDEADLK. An alarm ends the other waits.
static int ring(int count, int command, int kind) {
    int ready[2], go[2], status, refused = 0;
    assert(pipe(ready) == 0 && pipe(go) == 0);
    for (int nth = 0; nth < count; nth++) {
        if (fork() > 0) continue;
        int file = open("ring", O_RDWR | O_CREAT, 0600);
        assert(lock(file, command, kind, nth) == 0 && write(ready[1], "!", 1) == 1);
        assert(close(go[1]) == 0 && read(go[0], &status, 1) == 0);
        sigaction(SIGALRM, &(struct sigaction){.sa_handler = nothing}, NULL);
        alarm(1);
        _exit(lock(file, command, F_WRLCK, (nth + 1) % count) == -1 && errno == EDEADLK);
    }
    for (int nth = 0; nth < count; nth++) assert(read(ready[0], &status, 1) == 1);
    close(go[1]);
    while (wait(&status) > 0) assert(WIFEXITED(status)), refused += WEXITSTATUS(status);
    return refused;
}

static void cycles(void) {
    assert(ring(2, F_SETLKW, F_WRLCK) == 1 && ring(3, F_SETLKW, F_RDLCK) == 1 && ring(12, F_SETLKW, F_WRLCK) == 1);
    assert(ring(13, F_SETLKW, F_WRLCK) == 0 && ring(2, F_OFD_SETLKW, F_WRLCK) == 0);
}

// A wait that a signal has ended is no part of a cycle.
static void interrupted(void) {
    int file = open("file", O_RDWR | O_CREAT, 0600), ends[2], status;
    assert(pipe(ends) == 0 && lock(file, F_SETLK, F_WRLCK, 0) == 0);
    if (fork() == 0) {
        sigaction(SIGALRM, &(struct sigaction){.sa_handler = nothing}, NULL);
        assert(lock(file, F_SETLK, F_WRLCK, 1) == 0 && ualarm(20000, 20000) == 0);
        FAILS(lock(file, F_SETLKW, F_WRLCK, 0), EINTR);
        assert(write(ends[1], "!", 1) == 1);
        _exit(pause() == 0);
    }
    assert(read(ends[0], &status, 1) == 1 && lock(file, F_SETLKW, F_WRLCK, 1) == 0 && wait(&status) > 0 && status == 0);
}

static void streams(void) {
    int ends[2], pair[2], status, null = open("/dev/null", O_RDONLY), again = open("/dev/null", O_WRONLY);
    assert(pipe(ends) == 0 && socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0);
    assert(flock(1, LOCK_SH) == 0 && flock(1, LOCK_UN) == 0);
    assert(flock(null, LOCK_EX) == 0 && lock(null, F_OFD_SETLK, F_RDLCK, 0) == 0);
    FAILS(flock(again, LOCK_SH | LOCK_NB), EAGAIN);
    FAILS(lock(again, F_SETLK, F_WRLCK, 0), EAGAIN);
    assert(close(null) == 0 && flock(again, LOCK_EX | LOCK_NB) == 0);
    // The ends of a pipe are one file, and those of a pair of sockets are two.
    assert(flock(pair[0], LOCK_EX) == 0 && flock(pair[1], LOCK_EX | LOCK_NB) == 0 && flock(ends[0], LOCK_EX) == 0);
    FAILS(flock(ends[1], LOCK_EX | LOCK_NB), EAGAIN);
    FAILS(lock(ends[0], F_SETLK, F_WRLCK, 0), EBADF);
    assert(lock(ends[1], F_OFD_SETLK, F_WRLCK, 0) == 0 && close(ends[0]) == 0 && lock(pair[0], F_SETLK, F_WRLCK, 0) == 0);
    if (fork() == 0) _exit(lock(ends[1], F_SETLK, F_WRLCK, 0) == 0 || lock(pair[0], F_SETLK, F_RDLCK, 0) == 0);
    assert(wait(&status) > 0 && status == 0);
}

int main(int count, char **given) {
    assert(count > 1);
#define TEST(name) if (strcmp(given[1], #name) == 0) return name(), 0;
    TEST(cycles) TEST(interrupted) TEST(streams)
    return 2;
}
