// Applies seeded sequences of operations to copies of a small tree, and prints all that it sees.
//
//     overlay change|show OUTSIDE COUNT
//
// Sequence N works in the folder `treeN` of the working directory, and in `OUTSIDE/N`.
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define COUNT(array) (sizeof(array) / sizeof(*(array)))
enum { OPERATIONS = 24, PATH = 4096 };

static uint64_t state;
static char inside[PATH], outside[PATH];
static struct { int descriptor; ino_t inode; } held[2];

static unsigned below(unsigned bound) {
    state = state * 6364136223846793005 + 1442695040888963407;
    return (state >> 33) % bound;
}

// Most of these exist at first, or once a directory has moved. None lies below one that ends with a slash, because
// versions of Linux differ in which of the two errors a rename then reports.
static void pick(char *path) {
    static const char *names[] = {"a", "b", "d", "d", "e", "l", "n", "n", "x", "d/a", "d/d", "d/d", "d/e", "d/l", "d/n",
        "d/d/a", "e/a", "e/d", "l/a", "l/d", "n/a", "n/d", "n/d/a", "n/l", "a/d/a", "d/e/", "b/"};
    const char *name = names[below(COUNT(names))];
    unsigned start = below(8);
    const char *folder = start == 0 ? outside : start == 1 ? "." : inside;
    if (start == 0) name = below(2) ? "n" : below(2) ? "n/a" : "n/d";
    sprintf(path, "%s/%s", folder, name);
    printf(" %s:%s", start == 0 ? "outside" : start == 1 ? "here" : "", name);
}

static int report(int result) {
    printf(" -> %s", result < 0 ? strerror(errno) : "ok");
    return result;
}

static ino_t inode(const char *path) {
    struct stat it;
    return lstat(path, &it) ? 0 : it.st_ino;
}

static void describe(int folder, const char *name, int depth);

static void list(int folder, int depth) {
    struct dirent **entries;
    int count = scandirat(folder, ".", &entries, NULL, alphasort);
    for (int nth = 0; nth < count; nth++) {
        const char *name = entries[nth]->d_name;
        struct stat it;
        if (name[0] == '.') continue;
        fstatat(folder, name, &it, AT_SYMLINK_NOFOLLOW);
        printf("\n%*s%s %d %d", 2 * depth, "", name, entries[nth]->d_type, entries[nth]->d_ino == it.st_ino);
        describe(folder, name, depth + 1);
    }
}

static void describe_open(int file, int depth) {
    struct stat it;
    char text[256] = "";
    fstat(file, &it);
    printf(" %o", it.st_mode);
    if (S_ISDIR(it.st_mode)) return list(file, depth);
    pread(file, text, sizeof text - 1, 0);
    printf(" %ld links, %ld bytes: %s", (long)it.st_nlink, (long)it.st_size, text);
}

static void describe(int folder, const char *name, int depth) {
    char target[256] = "";
    if (readlinkat(folder, name, target, sizeof target - 1) > 0) return (void)printf(" link to %s", target);
    int file = report(openat(folder, name, O_RDONLY));
    if (file < 0) return;
    describe_open(file, depth);
    close(file);
}

static int remove_entry(const char *path, const struct stat *it, int kind, struct FTW *at) { return remove(path); }

static void write_to(const char *path, int flags) {
    int file = report(open(path, O_WRONLY | flags, 0644));
    if (file >= 0) dprintf(file, "<%u>", below(100)), close(file);
}

static void hold(const char *path) {
    int nth = below(COUNT(held)), file = report(open(path, O_RDONLY));
    struct stat it;
    if (file < 0) return;
    close(held[nth].descriptor);
    fstat(file, &it);
    held[nth].descriptor = file, held[nth].inode = it.st_ino;
}

static void show_held(void) {
    char here[PATH];
    for (int nth = 0; nth < COUNT(held); nth++) {
        struct stat it;
        if (fstat(held[nth].descriptor, &it)) continue;
        printf("\nheld, same inode %d", it.st_ino == held[nth].inode);
        describe_open(held[nth].descriptor, 1);
    }
    const char *start = !getcwd(here, PATH) ? NULL : strncmp(here, inside, strlen(inside)) ? outside : inside;
    printf("\nworking in %s\n", start ? here + strlen(start) : "nothing");
}

static void operate(void) {
    char one[PATH], other[PATH];
    unsigned kind = below(20);
    printf("\n%u", kind);
    pick(one);
    ino_t before = inode(one);
    switch (kind) {
    case 0: case 1: report(unlink(one)); return;
    case 2: report(rmdir(one)); return;
    case 3: report(nftw(one, remove_entry, 8, FTW_DEPTH | FTW_PHYS)); return;
    case 4: case 5: case 6: case 7: case 8:
        pick(other);
        if (report(renameat2(AT_FDCWD, one, AT_FDCWD, other, kind == 8 ? RENAME_NOREPLACE : 0)) == 0 && inode(other))
            printf(", same inode %d", inode(other) == before);
        return;
    case 9: case 10: report(mkdir(one, 0755)); break;
    case 11: pick(other), report(link(one, other)); break;
    case 12: report(symlink(below(2) ? "d" : "a", one)); break;
    case 13: report(chmod(one, below(2) ? 0711 : 0770)); break;
    case 14: write_to(one, O_APPEND | O_CREAT); break;
    case 15: write_to(one, below(2) ? O_CREAT | O_EXCL : O_TRUNC); break;
    case 16: report(truncate(one, 1)); break;
    case 17: hold(one); break;
    case 18: report(chdir(one)); return;
    case 19: describe(AT_FDCWD, one, 1); break;
    }
    if (before) printf(", same inode %d", inode(one) == before);
}

int main(int count, char **arguments) {
    char project[PATH];
    getcwd(project, PATH);
    umask(022);
    mkdir(arguments[2], 0755);
    for (int seed = 0; seed < atoi(arguments[3]); seed++) {
        printf("\nsequence %d", seed);
        sprintf(inside, "%s/tree%d", project, seed);
        sprintf(outside, "%s/%d", arguments[2], seed);
        if (strcmp(arguments[1], "change") == 0) {
            state = seed * 0x9e3779b97f4a7c15;
            mkdir(outside, 0755);
            chdir(inside);
            for (int nth = 0; nth < COUNT(held); nth++) held[nth].descriptor = -1;
            for (int nth = 0; nth < OPERATIONS; nth++) operate();
            show_held();
            for (int nth = 0; nth < COUNT(held); nth++) close(held[nth].descriptor);
        }
        describe(AT_FDCWD, inside, 1);
        describe(AT_FDCWD, outside, 1);
    }
    puts("");
}
