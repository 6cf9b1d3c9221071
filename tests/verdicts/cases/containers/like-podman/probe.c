// Prints what the first process of a container sees, and then stays. See case.toml for its mounts.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

#define TRY(call) printf("%s: %s\n", #call, (call) < 0 ? strerrorname_np(errno) : "ok")
#define SHOW(value) printf("%s: %ld\n", #value, (long)(value))

static volatile int caught;
static void count(int number) { caught++; }

static struct stat of(const char *path) {
    struct stat status = {0};
    stat(path, &status);
    return status;
}

static int is_tmpfs(const char *path) {
    struct statfs status = {0};
    return statfs(path, &status) == 0 && status.f_type == 0x01021994;
}

static int is_read_only(const char *path) {
    struct statvfs status = {0};
    return statvfs(path, &status) == 0 && status.f_flag & ST_RDONLY;
}

static void signals(void) {
    SHOW(getpid());
    SHOW(getppid());
    SHOW(getpgrp());
    SHOW(getsid(0));
    TRY(raise(SIGTERM));
    if (fork() == 0) _exit(kill(1, SIGTERM) | kill(1, SIGKILL) | kill(1, SIGSTOP));
    int status;
    wait(&status);
    SHOW(status);
    signal(SIGUSR1, count);
    if (fork() == 0) _exit(kill(1, SIGUSR1));
    wait(NULL);
    SHOW(caught);
}

static void orphans(void) {
    if (fork() == 0) {
        if (fork() == 0) {
            while (getppid() != 1) usleep(1000);
            _exit(7);
        }
        _exit(0);
    }
    int status, sum = 0;
    while (wait(&status) > 0) sum += WEXITSTATUS(status);
    SHOW(sum);
    if (fork() == 0) pause();
    TRY(kill(-1, SIGKILL));
    wait(&status);
    SHOW(WTERMSIG(status));
}

static void mounts(void) {
    TRY(creat("/spool/a", 0600));
    TRY(creat("/srv/data/a", 0600));
    TRY(rename("/spool/a", "/srv/data/b"));
    TRY(rename("/srv/data/a", "/other/a"));
    TRY(link("/srv/data/a", "/other/a"));
    TRY(rename("/srv/data/a", "/srv/data/b"));
    TRY(rename("/srv/data/b", "/srv/b"));
    TRY(rmdir("/other"));
    TRY(rename("/other", "/another"));
    TRY(unlink("/one.txt"));
    TRY(creat("/srv/c", 0600));
    TRY(rename("/srv/c", "/one.txt"));
    TRY(open("/one.txt", O_WRONLY | O_APPEND));
    TRY(open("/fixed/one.txt", O_RDONLY));
    TRY(open("/fixed/one.txt", O_WRONLY));
    TRY(access("/fixed/one.txt", W_OK));
    TRY(truncate("/fixed/one.txt", 0));
    TRY(chmod("/fixed/one.txt", 0600));
    TRY(utimensat(AT_FDCWD, "/fixed/one.txt", NULL, 0));
    TRY(unlink("/fixed/one.txt"));
    TRY(unlink("/fixed/absent"));
    TRY(creat("/fixed/new", 0600));
    TRY(mkdir("/fixed/new", 0700));
    TRY(mkdir("/fixed", 0700));
    TRY(symlink("a", "/fixed/new"));
    TRY(access("/srv/data/of-the-image", F_OK));
    TRY(access("/spool/of-the-image", F_OK));
    SHOW(is_tmpfs("/spool"));
    SHOW(is_tmpfs("/srv/data"));
    SHOW(is_read_only("/fixed"));
    SHOW(is_read_only("/other"));
    SHOW(of("/spool").st_dev == of("/srv").st_dev);
    SHOW(S_ISDIR(of("/dev/fd").st_mode));
    SHOW(S_ISCHR(of("/dev/null").st_mode));
}

int main(void) {
    if (!freopen("/srv/data/seen", "w", stdout)) return 1;
    setbuf(stdout, NULL);
    char name[65];
    gethostname(name, sizeof name);
    puts(name);
    signals();
    orphans();
    mounts();
    if (getenv("LEAVES") == NULL) pause();
}
