// How processes talk to each other. Each function is one test, which the first argument names.
#define _GNU_SOURCE
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define FAILS(call, number) assert((call) == -1 && errno == (number))

static char **arguments, text[200000];

static void say(char *what) { dprintf(open("/dev/facts", O_WRONLY), "{\"kind\": \"test.said\", \"what\": \"%s\"}\n", what); }

static void *map(char *path) {
    int file = open(path, O_RDWR | O_CREAT, 0600);
    assert(ftruncate(file, 4096) == 0);
    return mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
}

static void memory(void) {
    char folder[] = "/dev/shm/stormproof-XXXXXX";
    struct statfs system;
    struct stat here, there;
    int disk = open(".", O_RDONLY);
    assert(mkdtemp(folder) && chdir(folder) == 0 && statfs(".", &system) == 0 && system.f_type == TMPFS_MAGIC);
    assert(stat(".", &here) == 0 && fstat(disk, &there) == 0 && here.st_dev != there.st_dev);
    assert(msync(strcpy(map("a"), "hi"), 2, MS_SYNC) == 0 && rename("a", "b") == 0 && symlink("b", "c") == 0);
    assert(symlinkat(folder, disk, "link") == 0);
    FAILS(renameat(AT_FDCWD, "b", disk, "b"), EXDEV);
    FAILS(linkat(AT_FDCWD, "b", disk, "b", 0), EXDEV);
    int file = openat(disk, "link/c", O_RDONLY);
    assert(unlink("b") == 0 && unlink("c") == 0 && rmdir(folder) == 0);
    assert(read(file, text, sizeof text) == 4096 && strcmp(text, "hi") == 0);
}

// Counts on the disk and in memory, all in one turn. A crash must cut both counts at the same point.
static void counting(void) {
    int kept = open("/dev/shm/link", O_RDONLY);
    int disk = open("count", O_WRONLY | O_CREAT, 0600), memory = open("/dev/shm/count", O_WRONLY | O_CREAT, 0600);
    say(kept < 0 ? "empty" : "kept");
    if (kept >= 0) {
        long count = lseek(kept, 0, SEEK_END), lead = count - lseek(disk, 0, SEEK_END);
        assert(0 < count && count < 500 && (lead == 0 || lead == 1));
    }
    symlink("count", "/dev/shm/link");
    for (int nth = 0; nth < 500; nth++) {
        assert(write(memory, "x", 1) == 1 && fsync(memory) == 0);
        write(disk, "x", 1);
        fsync(disk);
    }
}

static void make_robust(pthread_mutex_t *mutex) {
    pthread_mutexattr_t kind;
    pthread_mutexattr_init(&kind);
    pthread_mutexattr_setrobust(&kind, PTHREAD_MUTEX_ROBUST);
    pthread_mutexattr_setpshared(&kind, PTHREAD_PROCESS_SHARED);
    assert(pthread_mutex_init(mutex, &kind) == 0);
}

static void *lock_both(void *mutexes) {
    for (int nth = 0; nth < 2; nth++) assert(pthread_mutex_lock((pthread_mutex_t *)mutexes + nth) == 0);
    return NULL;
}

static void recover_both(pthread_mutex_t *mutexes) {
    for (pthread_mutex_t *it = mutexes; it < mutexes + 2; it++) {
        assert(pthread_mutex_lock(it) == EOWNERDEAD && pthread_mutex_consistent(it) == 0 && pthread_mutex_unlock(it) == 0);
    }
}

static void robust(void) {
    pthread_mutex_t *mutexes = map("mutexes");
    pthread_t thread;
    int ends[2];
    make_robust(mutexes);
    make_robust(mutexes + 1);
    assert(pthread_create(&thread, NULL, lock_both, mutexes) == 0 && pthread_join(thread, NULL) == 0 && pipe(ends) == 0);
    recover_both(mutexes);
    for (int way = 0; way < 3; way++) {
        if (fork() == 0) {
            lock_both(map("mutexes"));
            write(ends[1], "x", 1);
            usleep(10000);
            if (way == 0) raise(SIGKILL);
            if (way == 1) execl("/bin/true", "true", NULL);
            _exit(0);
        }
        assert(read(ends[0], text, 1) == 1);
        recover_both(mutexes);
    }
}

// It unlocks in the turn in which it locks, but the fault comes between the two.
static void holding(void) {
    int is_new = access(arguments[2], F_OK), disk = creat("other", 0600);
    pthread_mutex_t *mutex = map(arguments[2]);
    if (is_new) make_robust(mutex);
    int result = pthread_mutex_trylock(mutex);
    say(result == 0 ? "free" : result == EOWNERDEAD ? "abandoned" : "locked");
    sync();
    for (int nth = 0; nth < 500; nth++) fsync(disk);
    pthread_mutex_unlock(mutex);
}

static int events(int file) {
    struct pollfd request = {file, POLLIN | POLLOUT};
    poll(&request, 1, 0);
    return request.revents;
}

static void ignore(int signal) {}

static void fifo(void) {
    struct stat named, opened;
    struct epoll_event event = {EPOLLIN | EPOLLET};
    assert(mkfifo("fifo", 0600) == 0 && stat("fifo", &named) == 0 && named.st_mode == (S_IFIFO | 0600));
    FAILS(mkfifo("fifo", 0600), EEXIST);
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = ignore}, NULL);
    ualarm(10000, 10000);
    FAILS(open("fifo", O_RDONLY), EINTR);
    alarm(0);
    FAILS(open("fifo", O_WRONLY | O_NONBLOCK), ENXIO);
    int reader = open("fifo", O_RDONLY | O_NONBLOCK), epoll = epoll_create1(0), count;
    assert(events(reader) == 0 && read(reader, text, 1) == 0 && fstat(reader, &opened) == 0 && opened.st_ino == named.st_ino);
    int first = creat("fifo", 0), second = open("fifo", O_WRONLY | O_NONBLOCK);
    FAILS(read(reader, text, 1), EAGAIN);
    FAILS(read(first, text, 1), EBADF);
    FAILS(lseek(reader, 0, SEEK_SET), ESPIPE);
    assert(epoll_ctl(epoll, EPOLL_CTL_ADD, reader, &event) == 0 && write(second, text, sizeof text) == 65536 && events(first) == 0);
    assert(epoll_wait(epoll, &event, 1, 0) == 1 && ioctl(reader, FIONREAD, &count) == 0 && count == 65536);
    assert(close(first) == 0 && events(reader) == POLLIN && close(second) == 0 && events(reader) == (POLLIN | POLLHUP));
    first = open("fifo", O_WRONLY);
    assert(close(reader) == 0 && events(first) == POLLERR);
    signal(SIGPIPE, SIG_IGN);
    FAILS(write(first, "x", 1), EPIPE);
    close(first);
    first = open("fifo", O_RDWR);
    assert(events(first) == POLLOUT && close(first) == 0);
    for (int len = 0; len <= sizeof text; len += sizeof text) {
        if (fork() == 0) _exit(write(open("fifo", O_WRONLY), text, len) != len);
        FILE *stream = fopen("fifo", "r");
        assert(fread(text, 1, sizeof text, stream) == len && fgetc(stream) == EOF && fclose(stream) == 0 && wait(NULL) > 0);
    }
}

static void piping(void) {
    say(mkfifo("fifo", 0600) == 0 ? "new" : "old");
    int file = open("fifo", O_RDWR);
    assert(events(file) == POLLOUT && write(file, "x", 1) == 1);
    pause();
}

static struct { struct cmsghdr header; int files[2]; } control;
static struct msghdr message;

// Sends a descriptor twice.
static int give(int socket, char *bytes, int file) {
    control.header = (struct cmsghdr){sizeof control, SOL_SOCKET, SCM_RIGHTS};
    control.files[0] = control.files[1] = file;
    return sendmsg(socket, &(struct msghdr){NULL, 0, &(struct iovec){bytes, strlen(bytes)}, 1, &control, sizeof control}, 0);
}

static int take(int socket, int len, int files, int flags) {
    memset(&control, -1, sizeof control);
    message = (struct msghdr){NULL, 0, &(struct iovec){text, len}, 1, &control, CMSG_LEN(files * sizeof(int))};
    return recvmsg(socket, &message, flags);
}

static void passing(void) {
    int pair[2], ends[2];
    for (int type = SOCK_STREAM; type <= SOCK_DGRAM; type++) {
        assert(socketpair(AF_UNIX, type, 0, pair) == 0 && pipe(ends) == 0);
        FAILS(give(pair[0], "x", 999), EBADF);
        assert(write(pair[0], "a", 1) == 1);
        for (int nth = 0; nth < 5; nth++) assert(give(pair[0], "bc", ends[1]) == 2);
        assert(give(pair[0], "", ends[1]) == 0 && close(ends[1]) == 0);
        assert(take(pair[1], 1, 2, 0) == 1 && message.msg_controllen == 0);
        assert(take(pair[1], 9, 2, MSG_PEEK) == 2 && fcntl(control.files[0], F_GETFD) == 0);
        assert(close(control.files[0]) == 0 && close(control.files[1]) == 0);
        assert(take(pair[1], 9, 1, MSG_WAITALL | MSG_CMSG_CLOEXEC) == 2 && message.msg_flags & MSG_CTRUNC && control.files[1] == -1);
        assert(fcntl(control.files[0], F_GETFD) == FD_CLOEXEC && close(control.files[0]) == 0);
        assert(take(pair[1], 1, 1, 0) == 1 && close(control.files[0]) == 0);
        assert(read(pair[1], text, 9) == (type == SOCK_STREAM ? 3 : 2) && recv(pair[1], text, 9, 0) == 2);
        assert(events(ends[0]) == 0 && close(pair[1]) == 0 && read(ends[0], text, 1) == 0);
    }
    assert(socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0);
    if (fork() == 0) {
        int file = creat("passed", 0600);
        _exit(write(file, "abc", 3) + give(pair[0], "x", file));
    }
    assert(wait(NULL) > 0 && take(pair[1], 1, 2, 0) == 1 && lseek(control.files[1], 0, SEEK_CUR) == 3);
    // These are still on their way at the exit.
    assert(give(pair[0], "x", 1) == 1 && give(pair[0], "x", pair[1]) == 1);
}

static void attached(void) {
    int id = shmget(IPC_PRIVATE, 4096, 0600);
    sem_t *here = shmat(id, NULL, 0), *there = shmat(id, NULL, 0);
    struct shmid_ds status;
    assert(shmdt(shmat(id, NULL, 0)) == 0 && shmctl(id, IPC_STAT, &status) == 0 && status.shm_nattch == 2);
    assert(here != there && shmctl(id, IPC_RMID, NULL) == 0 && sem_init(&here[1], 1, 0) == 0);
    if (fork() == 0) {
        usleep(10000);
        _exit(sem_post(&there[1]));
    }
    assert(sem_wait(&here[1]) == 0);
}

int main(int count, char **given) {
    assert(count > 1);
    arguments = given;
#define TEST(name) if (strcmp(given[1], #name) == 0) return name(), 0;
    TEST(memory) TEST(counting) TEST(robust) TEST(holding) TEST(fifo) TEST(piping) TEST(passing) TEST(attached)
    return 2;
}
