#!/usr/bin/env bash
# Sweeps unchanged code again and again. No run may fail, and no mark may be reported as silent.
# Usage: tests/false-alarms.sh PROGRAM FOLDER
set -eu
mkdir -p "$2"
file="$2/quick.toml"
# Faults that strike in only some of these short runs give it rare marks, which are the ones that luck can hide.
{
    cat tests/million.toml
    printf '\n[[fault]]\nkind = "%s"\nevery = "10ms..2s"\n' process_crash power_loss disk_full disk_error
} >"$file"
"$1" sweep "$file" --seeds 1000000..1010000 --learn >/dev/null
for first in $(seq 0 10000 990000); do
    "$1" sweep "$file" --seeds "$first..$((first + 10000))" >"$2/last.txt" || { cat "$2/last.txt"; exit 1; }
done
echo "100 sweeps of 10,000 seeds are green; they watched $(grep -c '[0-9]/[0-9]' "$2/reach.txt") kinds of marks"
