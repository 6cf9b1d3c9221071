#!/usr/bin/env bash
# Compares the deciding event that `explain` names for each shrunk failure in this folder with the one in the file's first line.
# Those lines were written from the runs' traces and the sources alone, without a look at any answer of `explain`.
# Usage: tests/bench/deciding/compare.sh PROGRAM FOLDER
set -eu
mkdir -p "$2"
agree=0
for file in tests/bench/deciding/*.toml; do
    expected=$(sed -n '1s/^# Decided by event \([0-9]*\).*/\1/p' "$file")
    begun=$(date +%s%N)
    named=$("$1" explain "$file" --text --out "$2/$(basename "$file" .toml).html" 2>/dev/null | sed -n 's/^Event \([0-9]*\) decides.*/\1/p')
    echo "$file: expected $expected, named ${named:-none}, explained in $((($(date +%s%N) - begun) / 1000000)) ms"
    if [ "$expected" = "$named" ]; then agree=$((agree + 1)); fi
done
echo "$agree of 20 agree"
test "$agree" -ge 18
