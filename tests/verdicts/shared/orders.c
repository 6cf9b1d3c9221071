// A shop whose features and whose one mistake are set by variables, so that a generator knows the right verdict.
//
//   orders place ID -> web -> queue <- worker -> ledger, which `orders list` prints
//
// Without MISTAKE, each acknowledged order is charged exactly once, whatever crashes. `src/generated/application.rs`
// describes the variables. Times are in seconds.
#include <assert.h>
#include <fcntl.h>
#include <netdb.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum kind { ADDED = 1, LEASED, DONE };
struct record { unsigned id, kind, time, check; };
static struct record records[1 << 16];
static int count, file, syncs = 1;

static long setting(const char *name) { return getenv(name) ? atol(getenv(name)) : 0; }
static int makes(const char *mistake) { return getenv("MISTAKE") && !strcmp(getenv("MISTAKE"), mistake); }
static unsigned check_of(struct record it) { return (it.id * 31 + it.kind) * 2654435761u + it.time + 1; }

// Only the last record can be torn, and the next one overwrites it.
static void read_log(int flags) {
    file = open("log", flags, 0600);
    long whole = file < 0 ? 0 : read(file, records, sizeof records) / (long)sizeof *records;
    while (count < whole && records[count].check == check_of(records[count])) count++;
}

// A process that has crashed may have left a record that it had not synced.
static void open_log(void) {
    read_log(O_RDWR | O_CREAT);
    if (file < 0 || (syncs && (fsync(file) || fsync(open(".", O_RDONLY))))) exit(1);
}

static int append(unsigned id, enum kind kind) {
    struct record it = {id, kind, time(NULL)};
    it.check = check_of(it);
    if (pwrite(file, &it, sizeof it, count * sizeof it) != sizeof it) return 0;
    if (syncs && fdatasync(file)) exit(1);
    records[count++] = it;
    return 1;
}

static struct record *latest(unsigned id) {
    for (int at = count; at--;) {
        if (records[at].id == id) return &records[at];
    }
    return NULL;
}

static void set_timeout(int peer, long seconds) {
    setsockopt(peer, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){seconds}, sizeof(struct timeval));
    setsockopt(peer, SOL_SOCKET, SO_SNDTIMEO, &(struct timeval){seconds}, sizeof(struct timeval));
}

// Each message ends with the first of these that follows its headers.
static int read_message(int peer, char *text, int room, const char *end) {
    for (int have = 0, more; (more = read(peer, text + have, room - 1 - have)) > 0;) {
        text[have += more] = 0;
        char *body = strstr(text, "\r\n\r\n");
        if (body && strstr(body + 4, end)) return 1;
    }
    return 0;
}

// Returns the status, or 0 without a whole reply.
static int ask(const char *host, const char *what, unsigned id, long timeout, unsigned *answer) {
    struct addrinfo *address, hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM};
    static struct { const char *host; struct addrinfo *address; } known[2];
    int slot = known[0].host && strcmp(known[0].host, host), status = 0;
    if (!known[slot].host && getaddrinfo(host, "80", &hints, &known[slot].address)) return 0;
    known[slot].host = host, address = known[slot].address;
    char text[512], key[40] = "";
    if (id && !makes("no_key")) sprintf(key, "Idempotency-Key: %u\r\n", id);
    int length = sprintf(text, "%s/%u HTTP/1.1\r\nConnection: close\r\n%s\r\n", what, id, key);
    int peer = socket(AF_INET, SOCK_STREAM, 0);
    set_timeout(peer, timeout);
    if (!connect(peer, address->ai_addr, address->ai_addrlen) && write(peer, text, length) == length &&
        read_message(peer, text, sizeof text, "}")) {
        status = atoi(text + 9);
        if (answer) *answer = atoi(strstr(text, "\r\n\r\n") + 5);
    }
    close(peer);
    return status;
}

static void reply(int peer, int status, unsigned id) {
    dprintf(peer, "HTTP/1.1 %d X\r\nContent-Length: 9\r\n\r\n{%07u}", status, id);
}

static void serve(void (*answer)(int peer, const char *request, unsigned id)) {
    int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    struct sockaddr_in address = {AF_INET, htons(80)};
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 64)) exit(1);
    for (char request[512];;) {
        int peer = accept(listener, NULL, NULL);
        set_timeout(peer, 1);
        if (read_message(peer, request, sizeof request, "")) {
            answer(peer, request, atoi(strchr(strchr(request, '/') + 1, '/') + 1));
        }
        close(peer);
    }
}

// Refused requests count too, so only a client that waits gets through.
static int is_limited(void) {
    static long times[64], next;
    long *oldest = setting("RATE") ? &times[next++ % setting("RATE")] : NULL, before = oldest ? *oldest : 0;
    if (oldest) *oldest = time(NULL);
    return time(NULL) < before + 60;
}

static void web(int peer, const char *request, unsigned id) {
    static unsigned looked_up;
    if (*request == 'G') {
        int is_stale = makes("stale") && id / 1000 % 5 == 3 && looked_up != id;
        looked_up = id;
        reply(peer, is_stale ? 404 : ask("queue", "GET /jobs", id, 2, NULL) ?: 503, 0);
    } else if (is_limited()) {
        reply(peer, 429, 0);
    } else if (makes("early_answer")) {
        reply(peer, 201, 0);
        while (ask("queue", "POST /jobs", id, 2, NULL) / 100 != 2) sleep(1);
    } else {
        int status = ask("queue", "POST /jobs", id, 2, NULL) ?: 503;
        reply(peer, makes("swallow") ? 201 : status == 200 && setting("CONFLICT") ? 409 : status, 0);
    }
}

static void queue(int peer, const char *request, unsigned id) {
    if (*request == 'G') return reply(peer, latest(id) ? 200 : 404, 0);
    if (strstr(request, "/jobs/")) return reply(peer, latest(id) ? 200 : append(id, ADDED) ? 201 : 503, 0);
    if (strstr(request, "/done/")) return reply(peer, append(id, DONE) ? 200 : 503, 0);
    for (struct record *it = records; it < records + count; it++) {
        int is_due = it->kind == ADDED || (it->kind == LEASED && time(NULL) >= it->time + setting("LEASE"));
        if (!is_due || latest(it->id) != it) continue;
        return append(it->id, makes("no_lease") ? DONE : LEASED) ? reply(peer, 200, it->id) : reply(peer, 503, 0);
    }
    reply(peer, 200, 0);
}

static void ledger(int peer, const char *request, unsigned id) {
    reply(peer, (strstr(request, "Idempotency-Key") && latest(id)) || append(id, ADDED) ? 200 : 503, 0);
}

// Repeats a request until it succeeds, or until a mistake lets the worker go on without that.
static unsigned insist(const char *host, const char *what, unsigned id) {
    static int has_worked;
    int is_charge = strcmp(host, "queue");
    for (long wait = 1, tries = 1;; sleep(wait), wait = wait * 2 > setting("BACKOFF") ? wait : wait * 2, tries++) {
        unsigned answer = 0;
        int status = ask(host, what, id, makes("no_timeout") ? 0 : 3, &answer);
        if (status / 100 == 2) return has_worked = 1, answer;
        if (is_charge && ((status && makes("any_status")) || (tries == 3 && makes("give_up")))) return 0;
        while (!is_charge && makes("deaf") && has_worked) pause();
    }
}

// A batch begins at each multiple of PERIOD after OFFSET. With CRON, a worker that misses that minute skips it.
static void await_batch(void) {
    long period = setting("PERIOD"), offset = setting("OFFSET");
    if (!period) return (void)sleep(setting("POLL"));
    if (!setting("CRON")) return (void)sleep(period - (time(NULL) - offset) % period);
    do sleep(20); while ((time(NULL) - offset) % period >= 60);
}

static void worker(void) {
    for (long jobs = 0;;) {
        await_batch();
        for (unsigned id; (id = insist("queue", "POST /take", 0));) {
            if (makes("early_done")) insist("queue", "POST /done", id);
            insist("ledger", "POST /charges", id);
            insist("queue", "POST /done", id);
            if (++jobs == setting("JOBS")) exit(0);
        }
    }
}

static int place(unsigned id) {
    if (ask("web", "POST /orders", id, 4, NULL) / 100 != 2) return 1;
    int status = setting("READ_BACK") ? ask("web", "GET /orders", id, 4, NULL) : 200;
    assert(status != 404);
    return status != 200;
}

int main(int words, char **word) {
    signal(SIGPIPE, SIG_IGN);
    if (words == 3) return place(atoi(word[2]));
    if (!strcmp(word[1], "web")) serve(web);
    if (!strcmp(word[1], "worker")) worker();
    if (!strcmp(word[1], "ledger")) open_log(), serve(ledger);
    if (!strcmp(word[1], "queue")) {
        syncs = !makes("no_sync");
        open_log();
        sleep(setting("START") + (count ? setting("RECOVERY") : 0));
        serve(queue);
    }
    // `list` prints the ledger, and `drained` fails while the queue has a job.
    read_log(O_RDONLY);
    long expiry = makes("wipe") ? 600 : setting("EXPIRY");
    for (struct record *it = records; it < records + count; it++) {
        if (!strcmp(word[1], "drained") && latest(it->id)->kind != DONE) return puts("a job is not done"), 1;
        if (!strcmp(word[1], "list") && (!expiry || time(NULL) < it->time + expiry)) printf("%u\n", it->id);
    }
}
