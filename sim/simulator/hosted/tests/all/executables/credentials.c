// Does what entry points do: gives up root like su-exec and setpriv, and adopts orphans like tini.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK(holds) if (!(holds)) { fprintf(stderr, "line %d, errno %d\n", __LINE__, errno); exit(1); }
#define REFUSED(call) CHECK((call) == -1 && errno == EPERM)

static struct __user_cap_header_struct header = {_LINUX_CAPABILITY_VERSION_3, 0};
static struct __user_cap_data_struct sets[2];

static int has_users(uid_t real, uid_t effective, uid_t saved) {
    uid_t found[3];
    return !getresuid(found, found + 1, found + 2) && found[0] == real && found[1] == effective && found[2] == saved;
}

static int is_owned(const char *path, uid_t user, gid_t group) {
    struct stat found;
    return !stat(path, &found) && found.st_uid == user && found.st_gid == group;
}

static void *sleep_on(void *unused) {
    for (;;) pause();
}

static void for_good(void) {
    pthread_t other;
    gid_t groups[2] = {9, 5};
    CHECK(!pthread_create(&other, NULL, sleep_on, NULL));
    CHECK(!setgroups(2, groups) && !setgid(71) && !setuid(70) && has_users(70, 70, 70));
    CHECK(getgroups(0, NULL) == 2 && getgroups(1, groups) == -1 && getgroups(2, groups) == 2 && groups[0] == 5);
    REFUSED(setuid(0));
    REFUSED(setgid(9));
    REFUSED(setgroups(0, NULL));
    CHECK(!close(creat("made", 0600)) && is_owned("made", 70, 71));
    CHECK(!chown("made", 70, 9) && is_owned("made", 70, 9));
    REFUSED(chown("made", 0, -1));
    REFUSED(chown("made", -1, 6));
    REFUSED(chown("given", -1, 71));
}

static void for_a_while(void) {
    CHECK(!seteuid(70) && has_users(0, 70, 0) && getuid() == 0 && geteuid() == 70);
    REFUSED(chown("given", 70, -1));
    CHECK(!setuid(0) && !chown("given", 3, 4) && is_owned("given", 3, 4));
    CHECK(!setreuid(-1, 70) && has_users(0, 70, 70) && !setreuid(70, 0) && has_users(70, 0, 0));
}

static void with_capabilities(void) {
    CHECK(!prctl(PR_SET_KEEPCAPS, 1) && !setresuid(70, 70, 70));
    CHECK(!syscall(SYS_capget, &header, sets) && !sets[0].effective && sets[0].permitted >> CAP_SETGID & 1);
    REFUSED(setresgid(71, 71, 71));
    sets[0].effective = sets[0].permitted;
    CHECK(!syscall(SYS_capset, &header, sets) && !setresgid(71, 71, 71));
    CHECK(!prctl(PR_CAPBSET_DROP, CAP_CHOWN) && !prctl(PR_CAPBSET_READ, CAP_CHOWN));
    execl("/proc/self/exe", "credentials", "again", NULL);
    CHECK(0);
}

static void as_init(void) {
    int adopts, status;
    CHECK(!prctl(PR_SET_CHILD_SUBREAPER, 1) && !prctl(PR_GET_CHILD_SUBREAPER, &adopts) && adopts);
    if (!fork()) {
        CHECK(!prctl(PR_GET_CHILD_SUBREAPER, &adopts) && !adopts);
        if (!fork()) usleep(50000), exit(7);
        exit(0);
    }
    CHECK(wait(&status) > 0 && status == 0 && wait(&status) > 0 && WEXITSTATUS(status) == 7);
}

int main(int count, char **args) {
    if (count > 1) {
        CHECK(has_users(70, 70, 70) && !syscall(SYS_capget, &header, sets) && !sets[0].permitted);
        sets[0].permitted = 1;
        REFUSED(syscall(SYS_capset, &header, sets));
        return 0;
    }
    struct __user_cap_header_struct unknown = {0, 0};
    CHECK(!syscall(SYS_capget, &unknown, NULL) && unknown.version == _LINUX_CAPABILITY_VERSION_3);
    CHECK(has_users(0, 0, 0) && !chmod(".", 0777) && !close(creat("given", 0600)) && !chown("given", 1, 2));
    void (*ways[])(void) = {for_good, for_a_while, with_capabilities, as_init};
    for (int nth = 0, status; nth < 4; nth++) {
        if (!fork()) ways[nth](), exit(0);
        CHECK(wait(&status) > 0 && status == 0);
    }
}
