// Each function is one test, which the first argument names. Those that return also pass on Linux itself.
#define _GNU_SOURCE
#include <assert.h>
#include <cpuid.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <setjmp.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/shm.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static volatile int flag;
static volatile long counter;
static char **arguments;

static int status_of(pid_t child) {
    int status;
    assert(waitpid(child, &status, 0) == child);
    return status;
}

static void set_flag(int signal) { flag = signal; }

static void processes(void) {
    int ends[2];
    char text[8];
    pid_t parent = getpid();
    assert(pipe(ends) == 0);
    signal(SIGCHLD, set_flag);
    pid_t child = fork();
    if (child == 0) {
        counter = 1;
        assert(getppid() == parent && chdir("/usr") == 0);
        assert(writev(ends[1], (struct iovec[]){{"h", 1}, {"i", 1}}, 2) == 2);
        _exit(7);
    }
    close(ends[1]);
    assert(WEXITSTATUS(status_of(child)) == 7 && flag == SIGCHLD && counter == 0);
    assert(fread(text, 1, sizeof text, fdopen(ends[0], "r")) == 2);
    assert(strcmp(getcwd(NULL, 0), "/usr") != 0);
    if ((child = fork()) == 0) {
        alarm(1);
        pause();
    }
    assert(waitpid(child, NULL, WNOHANG) == 0 && WTERMSIG(status_of(child)) == SIGALRM);
    if ((child = fork()) == 0) pause();
    assert(kill(child, SIGKILL) == 0 && WTERMSIG(status_of(child)) == SIGKILL);
    assert(pipe(ends) == 0);
    if ((child = fork()) == 0) {
        if (fork() == 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && write(ends[1], "a", 1) == 1) pause();
        _exit(read(ends[0], text, 1));
    }
    assert(close(ends[1]) == 0 && WEXITSTATUS(status_of(child)) == 1 && read(ends[0], text, 1) == 0);
    assert(wait(NULL) == -1 && errno == ECHILD);
}

static void inherited(void) {
    assert(fcntl(20, F_GETFD) == 0 && fcntl(21, F_GETFD) == -1 && strcmp(getenv("A"), "b") == 0);
}

static void programs(void) {
    char text[16];
    char *command[] = {"again", "inherited", NULL}, *variables[] = {"A=b", NULL};
    pid_t child;
    assert(dup2(1, 20) == 20 && dup3(1, 21, O_CLOEXEC) == 21);
    assert(posix_spawn(&child, "/none", NULL, NULL, command, variables) == ENOENT);
    assert(posix_spawn(&child, "/proc/self/exe", NULL, NULL, command, variables) == 0 && status_of(child) == 0);
    FILE *output = popen("printf '#!/bin/sh\\necho $1' >script; chmod +x script; ./script ab | cat /dev/stdin | tr a-z A-Z", "r");
    assert(fgets(text, sizeof text, output) && strcmp(text, "AB\n") == 0 && pclose(output) == 0);
}

static rlim_t descriptor_limit(pid_t process) {
    struct rlimit limit;
    assert(prlimit(process, RLIMIT_NOFILE, NULL, &limit) == 0);
    return limit.rlim_cur;
}

// `ownership` runs this in a grandchild, after `execve`.
static void kept(void) {
    int parent, group, session;
    assert(descriptor_limit(0) == 16 && getpriority(PRIO_PROCESS, 0) == 19 && umask(0) == 077);
    assert(setpgid(0, 0) == 0 && getsid(0) == getppid() && setpgid(getppid(), 0) == -1 && errno == ESRCH);
    assert(fscanf(fopen("/proc/self/stat", "r"), "%*d %*s %*c %d %d %d", &parent, &group, &session) == 3);
    assert(parent == getppid() && group == getpid() && session == parent);
    assert(dup2(1, 15) == 15 && fcntl(1, F_DUPFD, 15) == -1 && errno == EMFILE);
}

static void ownership(void) {
    struct sockaddr address = {AF_UNIX, "socket"};
    struct ucred peer;
    socklen_t len = sizeof peer;
    int listener = socket(AF_UNIX, SOCK_STREAM, 0), niceness = getpriority(PRIO_PROCESS, 0);
    rlim_t limit = descriptor_limit(0);
    assert(bind(listener, &address, sizeof address) == 0 && listen(listener, 1) == 0);
    pid_t child = fork();
    if (child == 0) {
        int own = socket(AF_UNIX, SOCK_STREAM, 0);
        umask(077);
        assert(setrlimit(RLIMIT_NOFILE, &(struct rlimit){16, 16}) == 0 && setresuid(-1, getuid(), -1) == 0);
        assert(setsid() == getpid() && setpgid(0, 0) == -1 && errno == EPERM);
        assert(connect(own, &address, sizeof address) == 0 && read(own, &peer, 1) == 0);
        assert(getsockopt(own, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0 && peer.pid == getppid());
        if ((child = fork()) == 0) execl("/proc/self/exe", "again", "kept", NULL);
        _exit(status_of(child) != 0);
    }
    int accepted = accept(listener, NULL, NULL);
    assert(descriptor_limit(child) == 16 && descriptor_limit(0) == limit && dup2(1, 50) == 50);
    assert(getsockopt(accepted, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0 && peer.pid == child);
    assert(setpriority(PRIO_PROCESS, child, 19) == 0 && getpriority(PRIO_PROCESS, 0) == niceness);
    assert(close(accepted) == 0 && status_of(child) == 0 && getsid(child) == -1 && errno == ESRCH);
}

static siginfo_t received;
static void receive(int signal, siginfo_t *info, void *context) { received = *info; }

static void senders(void) {
    sigset_t set = {0};
    siginfo_t info;
    struct signalfd_siginfo records[4];
    sigaddset(&set, SIGUSR1);
    sigaddset(&set, SIGRTMIN);
    sigprocmask(SIG_BLOCK, &set, NULL);
    sigaction(SIGCHLD, &(struct sigaction){.sa_sigaction = receive, .sa_flags = SA_SIGINFO | SA_RESTART}, NULL);
    int watch = signalfd(-1, &set, SFD_NONBLOCK);
    pid_t child = fork();
    if (child == 0) {
        for (int nth = 1; nth <= 2; nth++) {
            assert(kill(getppid(), SIGUSR1) == 0 && sigqueue(getppid(), SIGRTMIN, (union sigval){nth}) == 0);
        }
        _exit(7 + poll(&(struct pollfd){watch, POLLIN}, 1, 0));
    }
    assert(WEXITSTATUS(status_of(child)) == 7);
    assert(received.si_pid == child && received.si_code == CLD_EXITED && received.si_status == 7);
    assert(sigwaitinfo(&set, &info) == SIGUSR1 && info.si_pid == child && info.si_uid == getuid() && info.si_code == SI_USER);
    sigaddset(&set, SIGCHLD);
    sigprocmask(SIG_BLOCK, &set, NULL);
    pid_t killed = fork();
    if (killed == 0) raise(SIGKILL);
    assert(status_of(killed) == SIGKILL && read(signalfd(watch, &set, 0), records, sizeof records) == 3 * sizeof *records);
    assert(records[0].ssi_pid == killed && records[0].ssi_code == CLD_KILLED && records[0].ssi_status == SIGKILL);
    assert(records[1].ssi_pid == child && records[1].ssi_code == SI_QUEUE && records[1].ssi_int == 1 && records[2].ssi_int == 2);
    raise(SIGUSR1);
    signal(SIGUSR1, SIG_IGN);
    assert(read(watch, records, sizeof records) == -1 && errno == EAGAIN);
}

static sigjmp_buf recovery;
static char other_stack[65536];

static void recover(int signal, siginfo_t *info, void *context) {
    assert(info->si_addr == (void *)8 && (size_t)((char *)context - other_stack) < sizeof other_stack);
    siglongjmp(recovery, signal);
}

static void signals(void) {
    int ends[2];
    char byte;
    sigaltstack(&(stack_t){other_stack, 0, sizeof other_stack}, NULL);
    sigaction(SIGSEGV, &(struct sigaction){.sa_sigaction = recover, .sa_flags = SA_SIGINFO | SA_ONSTACK}, NULL);
    if (sigsetjmp(recovery, 1) == 0) {
        *(volatile int *)8 = 1;
        abort();
    }
    assert(pipe(ends) == 0);
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = set_flag}, NULL);
    ualarm(10000, 10000);
    assert(read(ends[0], &byte, 1) == -1 && errno == EINTR && flag == SIGALRM);
    alarm(0);
    assert(write(ends[1], (void *)8, 1) == -1 && errno == EFAULT);
    close(ends[0]);
    signal(SIGPIPE, set_flag);
    assert(write(ends[1], "a", 1) == -1 && errno == EPIPE && flag == SIGPIPE);
}

static void sharing(void) {
    int file = open("shared", O_RDWR | O_CREAT, 0600);
    struct flock lock = {.l_type = F_WRLCK};
    char byte;
    assert(ftruncate(file, 8192) == 0 && fcntl(file, F_SETLK, &lock) == 0);
    char *mapped = mmap(NULL, 8192, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    sem_t *ready = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    sem_init(ready, 1, 0);
    pid_t child = fork();
    if (child == 0) {
        close(open("shared", O_RDONLY));
        assert(fcntl(file, F_GETLK, &lock) == 0 && lock.l_pid == getppid());
        usleep(1000);
        mapped[5000] = 'x';
        sem_post(ready);
        _exit(0);
    }
    assert(sem_wait(ready) == 0 && status_of(child) == 0 && pread(file, mapped, 1, 5000) == 1);
    assert(pread(file, &byte, 1, 0) == 1 && byte == 'x');
    // Each call finds the page clean again. The first has an optional output, and the second a required one.
    if ((child = fork()) == 0) _exit(7);
    assert(waitpid(child, (int *)mapped, 0) == child && pread(file, &byte, 1, 1) == 1 && byte == 7);
    assert(fstat(file, (struct stat *)mapped) == 0 && ((struct stat *)mapped)->st_size == 8192);
    assert(mprotect(mapped, 8192, PROT_READ) == 0 && fstat(file, (struct stat *)mapped) == -1 && errno == EFAULT);
    assert(fstat(file, (struct stat *)-4096L) == -1 && errno == EFAULT);
}

static void segments(void) {
    char name[32];
    sprintf(name, "/stormproof-test-%d", getpid());
    sem_t *named = sem_open(name, O_CREAT | O_EXCL, 0600, 0);
    assert(named != SEM_FAILED && sem_unlink(name) == 0);
    if (fork() == 0) _exit(sem_post(named));
    assert(sem_wait(named) == 0 && wait(NULL) > 0);
    sigset_t set = {0};
    struct signalfd_siginfo info;
    sigaddset(&set, SIGCHLD);
    sigprocmask(SIG_BLOCK, &set, NULL);
    int exits = signalfd(-1, &set, 0), id = shmget(IPC_PRIVATE, 100, 0600);
    if (fork() == 0) {
        usleep(1000);
        *(char *)shmat(id, NULL, 0) = 'x';
        _exit(0);
    }
    assert(poll(&(struct pollfd){exits, POLLIN}, 1, -1) == 1 && read(exits, &info, sizeof info) == sizeof info);
    char *memory = shmat(id, NULL, 0);
    assert(shmctl(id, IPC_RMID, NULL) == 0 && info.ssi_signo == SIGCHLD && *memory == 'x' && shmdt(memory) == 0);
}

static void *release(void *unused) {
    usleep(5000);
    flag = 1;
    return unused;
}

static void threads(void) {
    pthread_t thread;
    pthread_create(&thread, NULL, release, NULL);
    while (!flag) {}
    pthread_join(thread, NULL);
}

static void *count(void *unused) {
    for (int round = 0; round < 20; round++) {
        getppid();
        for (int nth = 0; nth < 50; nth++) counter++;
    }
    return unused;
}

static void race(void) {
    pthread_t thread;
    pthread_create(&thread, NULL, count, NULL);
    count(NULL);
    pthread_join(thread, NULL);
    assert(counter == 2000);
}

static void inputs(void) {
    unsigned model, core, features, unused;
    assert(__get_cpuid(1, &model, &core, &features, &unused) && core >> 24 == 0 && !(features & bit_RDRND));
    long drawn;
    assert(getrandom(&drawn, sizeof drawn, 0) == sizeof drawn);
    fprintf(fopen("/dev/facts", "w"), "{\"kind\": \"test.said\", \"what\": \"%ld %p %p %lx %lx %llx %d\"}\n", time(NULL),
            (void *)&drawn, malloc(1 << 20), drawn, *(long *)getauxval(AT_RANDOM), __builtin_ia32_rdtsc(), getpid());
    _exit(0);
}

// The simulated counter runs at 2 GHz, so a second of sleep tells it from the real one.
static void expect_simulated(unsigned long long (*counter)(void)) {
    unsigned long long before = counter();
    sleep(1);
    assert((counter() - before) / 100000000 == 20);
}

static unsigned long long read_counter(void) { return __builtin_ia32_rdtsc(); }
static unsigned long long read_counter_and_core(void) { return __builtin_ia32_rdtscp(&(unsigned){0}); }

static void loaded_code(void) {
    expect_simulated(read_counter);
    expect_simulated(read_counter_and_core);
}

static void generated_code(void) {
    int later = strcmp(arguments[2], "mprotect") == 0 ? PROT_EXEC : 0;
    char *code = mmap(NULL, 4096, (PROT_READ | PROT_WRITE | PROT_EXEC) & ~later, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    // rdtsc; shl rdx, 32; or rax, rdx; ret
    memcpy(code, "\x0f\x31\x48\xc1\xe2\x20\x48\x09\xd0\xc3", 10);
    if (later) mprotect(code, 4096, PROT_READ | PROT_EXEC);
    int status, child = fork();
    expect_simulated((void *)code);
    assert(child == 0 || (wait(&status) == child && status == 0));
}

static void clocks(void) {
    for (int clock = CLOCK_MONOTONIC_RAW; clock <= CLOCK_BOOTTIME; clock++) {
        struct timespec quick, slow;
        assert(clock_gettime(clock, &quick) == 0 && syscall(SYS_clock_gettime, clock, &slow) == 0);
        assert(quick.tv_sec == slow.tv_sec);
        // A system call would return `EFAULT`.
        int status;
        if (fork() == 0) signal(SIGSEGV, _exit), _exit(clock_gettime(clock, (void *)8));
        assert(wait(&status) > 0 && WEXITSTATUS(status) == SIGSEGV);
    }
}

static void overwrite(void) {
    assert(open("/data/file", O_RDWR | O_CREAT, 0600) == -1 && unlink("/data/file") == -1 && truncate("/data/file", 0) == -1);
    int file = open("/data/file", O_RDONLY);
    assert(file >= 0 && mmap(NULL, 1, PROT_WRITE, MAP_SHARED, file, 0) == MAP_FAILED);
    assert(write(creat("/data/file", 0600), "new", 3) == 3 && creat("/data/other", 0600) >= 0);
    assert(open(arguments[2], O_RDONLY) == -1 && errno == ENOENT);
}

static void crash(void) { *(volatile int *)counter = 1; }
static void bad_line(void) { fputs("{\"kind\": \"test.ok\"}\n{'kind': 1}\n", fopen("/dev/facts", "w")); }
static void printing(void) { for (;;) fwrite(other_stack, 1, sizeof other_stack, stdout); }
static void leaking(void) { for (;;) memset(malloc(1 << 24), 1, 1 << 24); }
static void computing(void) { for (;;) counter++; }

// Unlike that loop, this one is not known to be endless, so it runs for seconds.
static void searching(void) { for (volatile unsigned long at = 1; at != 7; at = at * 6364136223846793005ul + 1) {} }

static void forking(void) {
    pthread_t thread;
    for (int nth = 0; nth < 200; nth++)
        if (fork() == 0) pause();
    while (pthread_create(&thread, NULL, (void *)pause, NULL) == 0) {}
}

// The computation is long enough for the simulator to measure the memory in use.
static void workers(void) {
    memset(malloc(100 << 20), 1, 100 << 20);
    for (int nth = 0; nth < 30; nth++)
        if (fork() == 0) pause();
    for (volatile int left = 200000000; left > 0; left--) {}
}

int main(int count, char **given) {
    assert(count > 1);
    arguments = given;
#define TEST(name) if (strcmp(given[1], #name) == 0) return name(), 0;
    TEST(processes) TEST(inherited) TEST(programs) TEST(signals) TEST(sharing) TEST(threads) TEST(race) TEST(inputs)
    TEST(overwrite) TEST(crash) TEST(bad_line) TEST(printing) TEST(leaking) TEST(computing) TEST(forking)
    TEST(segments) TEST(ownership) TEST(kept) TEST(senders) TEST(workers) TEST(loaded_code) TEST(generated_code)
    TEST(clocks) TEST(searching)
    return 2;
}
