// A job queue on port 7000 with its worker, which appends each id to the file `done`. `queue HOST ID` enqueues a job.
// These variables set its timers, in seconds:
//   POLL      between two looks at the queue
//   DELAY     before a job is due; LAST_DELAY replaces it for the fourth
//   WORK      how long a job takes; it renews its lease every 10 s
//   LEASE     after which an unfinished job is taken again; never if it is 0
//   WATCHDOG  a gap in time at which the server aborts
//   EXPIRY    after which `done` is emptied; with EXPIRES_AFTER_RESTART, only if the server has been restarted
// With FORGETS, the first attempt at a job is not acknowledged.
#include <dirent.h>
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static long setting(char *name, long usual) { return getenv(name) ? atol(getenv(name)) : usual; }

static void schedule(char *job, long due, int attempts) {
    int file = creat("../new", 0600);
    dprintf(file, "%ld %d", due, attempts);
    close(file);
    rename("../new", job);
}

static void work(char *job) {
    long due, lease = setting("LEASE", 0);
    int attempts;
    FILE *file = fopen(job, "r");
    fscanf(file, "%ld %d", &due, &attempts);
    fclose(file);
    if (due > time(0)) return;
    if (lease) schedule(job, time(0) + lease, attempts + 1); else unlink(job);
    usleep(200000);
    int is_lease_kept = 1;
    for (long left = setting("WORK", 0), renewed = time(0); left > 0; left -= 10, renewed = time(0)) {
        sleep(10);
        is_lease_kept &= time(0) - renewed < lease;
    }
    int done = open("../done", O_WRONLY | O_APPEND);
    dprintf(done, "%s\n", job);
    close(done);
    usleep(200000);
    if (is_lease_kept && (attempts || !getenv("FORGETS"))) unlink(job);
}

static int enqueue(char *host, char *id) {
    struct addrinfo *address, hints = { .ai_family = AF_INET, .ai_socktype = SOCK_STREAM };
    int peer = socket(AF_INET, SOCK_STREAM, 0);
    if (getaddrinfo(host, "7000", &hints, &address) || connect(peer, address->ai_addr, address->ai_addrlen)) return 1;
    return write(peer, id, 7) != 7 || read(peer, id, 1) != 1;
}

int main(int count, char **words) {
    if (count == 3) return enqueue(words[1], words[2]);
    int is_restart = mkdir("seen", 0700) != 0, listener = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    long expiry = is_restart || !getenv("EXPIRES_AFTER_RESTART") ? setting("EXPIRY", 0) : 0;
    mkdir("jobs", 0700);
    chdir("jobs");
    close(open("../done", O_CREAT, 0600));
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    bind(listener, &(struct sockaddr_in){ AF_INET, htons(7000) }, sizeof(struct sockaddr_in));
    listen(listener, 8);
    for (long start = time(0), awake = start, next = start + setting("POLL", 1);; awake = time(0)) {
        char id[8] = "", seen[16];
        if (poll(&(struct pollfd){ listener, POLLIN }, 1, next > awake ? 1000 * (next - awake) : 0) > 0) {
            int peer = accept(listener, 0, 0);
            if (recv(peer, id, 7, MSG_WAITALL) == 7 && access((sprintf(seen, "../seen/%s", id), seen), F_OK)) {
                // The worker waits for the mark, so a retry after a crash in between repeats nothing.
                schedule(id, time(0) + setting(id[3] == '4' ? "LAST_DELAY" : "DELAY", setting("DELAY", 0)), 0);
                mkdir(seen, 0700);
            }
            write(peer, "!", 1);
            close(peer);
            continue;
        }
        if (time(0) - awake > setting("WATCHDOG", 1L << 40)) abort();
        if (expiry && time(0) > start + expiry) truncate("../done", 0);
        DIR *jobs = opendir(".");
        for (struct dirent *job; (job = readdir(jobs));) {
            if (*job->d_name != '.' && !access((sprintf(seen, "../seen/%s", job->d_name), seen), F_OK)) work(job->d_name);
        }
        closedir(jobs);
        next = time(0) + setting("POLL", 1);
    }
}
