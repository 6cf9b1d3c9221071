// Looks at the clock RATE times a second, and runs the shell command TASK if it sees MINUTE of an hour.
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

int main(void) {
    for (long done = 0;; usleep(1000000 / atol(getenv("RATE")))) {
        long minute = time(0) / 60;
        if (minute % 60 == atol(getenv("MINUTE")) && minute != done && system(getenv("TASK")) == 0) done = minute;
    }
}
