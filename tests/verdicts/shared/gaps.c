// Each function is one test, which the first argument names. All but the last two also pass on Linux itself.
#define _GNU_SOURCE
#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/inotify.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#define FAILS(call, error) assert((long)(call) == -1 && errno == error)

static char text[1 << 19], copy[1 << 19];

static int create(const char *name) { return open(name, O_RDWR | O_CREAT, 0600); }

static void flags(void) {
    int file = create("file"), unknown = 1 << 28;
    struct stat status;
    FAILS(mmap(NULL, 1, PROT_READ, MAP_SHARED_VALIDATE | MAP_SYNC, file, 0), EOPNOTSUPP);
    assert(mmap(NULL, 1, PROT_READ, MAP_SHARED_VALIDATE, file, 0) != MAP_FAILED);
    FAILS(mmap(NULL, 1, PROT_READ, MAP_SHARED | MAP_GROWSDOWN, file, 0), EINVAL);
    FAILS(syscall(SYS_rt_sigprocmask, SIG_BLOCK, NULL, text, 4), EINVAL);
    int pair[2];
    assert(socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0 && send(pair[0], "a", 1, MSG_WAITALL) == 1);
    FAILS(dup3(file, 99, unknown), EINVAL);
    FAILS(eventfd(0, unknown), EINVAL);
    FAILS(getrandom(text, 1, unknown), EINVAL);
    FAILS(fstatat(AT_FDCWD, "file", &status, unknown), EINVAL);
    FAILS(linkat(AT_FDCWD, "file", AT_FDCWD, "link", unknown), EINVAL);
    FAILS(waitpid(-1, NULL, unknown), EINVAL);
    FAILS(sync_file_range(file, 0, 0, unknown), EINVAL);
    struct iovec part = {"ab", 2};
    FAILS(pwritev2(file, &part, 1, 0, unknown), EOPNOTSUPP);
    assert(pwritev2(file, &part, 1, -1, RWF_DSYNC) == 2 && pwritev2(file, &part, 1, 0, RWF_APPEND) == 2);
    assert(lseek(file, 0, SEEK_CUR) == 2 && lseek(file, 0, SEEK_END) == 4);
}

static void copies(void) {
    int file = create("file"), other = create("other"), pair[2], first[2], second[2];
    for (int at = 0; at < sizeof text; at++) text[at] = at % 251;
    assert(write(file, text, sizeof text) == sizeof text && socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0);
    off_t offset = 0;
    if (fork() == 0) {
        // The file is larger than the socket's buffer, so the call has to wait halfway.
        assert(sendfile(pair[0], file, &offset, 1 << 30) == sizeof text && offset == sizeof text);
        _exit(0);
    }
    assert(recv(pair[1], copy, sizeof copy, MSG_WAITALL) == sizeof copy && memcmp(text, copy, sizeof text) == 0);
    assert(wait(NULL) > 0 && pipe(first) == 0 && pipe(second) == 0);
    FAILS(splice(first[0], NULL, other, NULL, 1, SPLICE_F_NONBLOCK), EAGAIN);
    assert(copy_file_range(file, &offset, other, NULL, 3, 0) == 3 && splice(file, &offset, first[1], NULL, 4, 0) == 4);
    assert(tee(first[0], second[1], 9, 0) == 4 && splice(first[0], NULL, other, NULL, 9, 0) == 4);
    assert(read(second[0], copy, 9) == 4 && memcmp(copy, text + 3, 4) == 0);
    assert(pread(other, copy, 9, 0) == 7 && memcmp(copy, text, 7) == 0);
}

static void interfaces(void) {
    struct ifaddrs *each;
    assert(getifaddrs(&each) == 0);
    struct ifconf list = {sizeof text, {text}};
    int any = socket(AF_INET, SOCK_DGRAM, 0), count = 0;
    assert(ioctl(any, SIOCGIFCONF, &list) == 0);
    for (; each; each = each->ifa_next) {
        if (!each->ifa_addr || each->ifa_addr->sa_family != AF_INET) continue;
        struct ifreq *request = NULL;
        for (int nth = 0; nth < list.ifc_len / sizeof *request; nth++) {
            if (strcmp(list.ifc_req[nth].ifr_name, each->ifa_name) == 0) request = &list.ifc_req[nth];
        }
        assert(request && ioctl(any, SIOCGIFFLAGS, request) == 0 && request->ifr_flags == (short)each->ifa_flags);
        count++;
    }
    assert(count * sizeof(struct ifreq) == list.ifc_len && strcmp(if_nameindex()->if_name, "lo") == 0);
}

static volatile int caught;
static void catch(int signal) { caught = signal; }

static void sigio(void) {
    int pair[2], on = 1;
    signal(SIGIO, catch);
    assert(socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0 && ioctl(pair[0], FIOASYNC, &on) == 0);
    assert(fcntl(pair[0], F_SETOWN, getpid()) == 0 && fcntl(pair[0], F_GETOWN) == getpid() && !caught);
    assert(write(pair[1], "a", 1) == 1 && caught == SIGIO);
}

static void watches(void) {
    int watcher = inotify_init1(IN_NONBLOCK);
    assert(mkdir("folder", 0700) == 0 && inotify_add_watch(watcher, "folder", IN_ALL_EVENTS) == 1);
    FAILS(read(watcher, text, sizeof text), EAGAIN);
    int file = create("folder/a");
    assert(write(file, "a", 1) == 1 && close(file) == 0 && chmod("folder/a", 0644) == 0);
    assert(rename("folder/a", "folder/b") == 0 && unlink("folder/b") == 0);
    int masks[] = {IN_CREATE, IN_OPEN, IN_MODIFY, IN_CLOSE_WRITE, IN_ATTRIB, IN_MOVED_FROM, IN_MOVED_TO, IN_DELETE};
    assert(read(watcher, text, sizeof text) == 8 * 32);
    for (int nth = 0; nth < 8; nth++) {
        struct inotify_event *event = (void *)(text + 32 * nth);
        assert(event->mask == masks[nth] && strcmp(event->name, nth < 6 ? "a" : "b") == 0);
    }
}

static char state_of(pid_t process) {
    char state = 0;
    sprintf(text, "/proc/%d/stat", process);
    FILE *file = fopen(text, "r");
    if (file) fscanf(file, "%*d %*s %c", &state);
    return state;
}

static void stops(void) {
    int status, ends[2];
    assert(pipe2(ends, O_NONBLOCK) == 0);
    pid_t child = fork();
    if (child == 0) {
        raise(SIGSTOP);
        write(ends[1], "a", 1);
        for (;;) pause();
    }
    assert(state_of(child) && waitpid(child, &status, WUNTRACED) == child && WSTOPSIG(status) == SIGSTOP);
    FAILS(read(ends[0], text, 1), EAGAIN);
    assert(kill(child, SIGCONT) == 0 && waitpid(child, &status, WCONTINUED) == child && WIFCONTINUED(status));
    while (read(ends[0], text, 1) != 1) usleep(1000);
    assert(kill(child, SIGSTOP) == 0 && waitpid(child, &status, WUNTRACED) == child && WIFSTOPPED(status));
    assert(kill(child, SIGTERM) == 0 && state_of(child) == 'T' && kill(child, SIGCONT) == 0);
    assert(waitid(P_PID, child, (siginfo_t *)text, WEXITED | WNOWAIT) == 0 && state_of(child) == 'Z');
    assert(wait(&status) == child && WTERMSIG(status) == SIGTERM && !state_of(child));
}

static void sparse(void) {
    int file = create("file");
    off_t far = 1L << 40;
    assert(pwrite(file, "abc", 3, far) == 3 && ftruncate(file, far + 1) == 0 && ftruncate(file, far + 2) == 0);
    assert(pread(file, text, 9, far - 1) == 3 && memcmp(text, "\0a\0", 3) == 0 && ftruncate(file, 0) == 0);
}

static void names(void) {
    struct dirent **found;
    assert(mkdir("\xff", 0700) == 0 && chdir("\xff") == 0 && strstr(getcwd(text, 4096), "/\xff"));
    assert(symlink("\xfe", "\xe9") == 0 && readlink("\xe9", text, 9) == 1 && text[0] == '\xfe');
    assert(scandir(".", &found, NULL, alphasort) == 3 && strcmp(found[2]->d_name, "\xe9") == 0);
}

static void listings(void) {
    struct dirent **first, **second;
    for (char name[] = "a"; *name <= 'z'; ++*name) create(name);
    int count = scandir(".", &first, NULL, NULL);
    assert(count > 26 && scandir(".", &second, NULL, NULL) == count);
    while (count--) assert(strcmp(first[count]->d_name, second[count]->d_name) == 0);
}

static void unknown(void) {
    int stream = socket(AF_INET, SOCK_STREAM, 0), len = 8;
    for (int nth = 0; nth < 2; nth++) FAILS(syscall(SYS_msgget, 0, 0), ENOSYS);
    FAILS(getsockopt(stream, SOL_SOCKET, SO_COOKIE, text, (socklen_t *)&len), ENOPROTOOPT);
    FAILS(ioctl(stream, 0x7a7a), ENOTTY);
    assert(setsockopt(stream, IPPROTO_TCP, TCP_CORK, &len, sizeof len) == 0);
    FAILS(open("/proc/self/smaps", O_RDONLY), ENOENT);
    // Linux gives these two answers too, so they are not listed.
    FAILS(open("/proc/99/stat", O_RDONLY), ENOENT);
    FAILS(socket(AF_INET, SOCK_RAW, IPPROTO_ICMP), EPERM);
}

static void identity(void) { fprintf(fopen("/dev/facts", "w"), "{\"kind\": \"test.said\", \"what\": \"%d\"}\n", getpid()); }

int main(int count, char **given) {
    assert(count > 1);
#define TEST(name) if (strcmp(given[1], #name) == 0) return name(), 0;
    TEST(flags) TEST(copies) TEST(interfaces) TEST(sigio) TEST(watches) TEST(stops) TEST(sparse) TEST(names)
    TEST(listings) TEST(unknown) TEST(identity)
    return 2;
}
