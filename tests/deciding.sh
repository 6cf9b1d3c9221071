#!/usr/bin/env bash
# Shrinks the first failure of each defect in deciding.txt, and prints the expected event beside the one that is named.
# Usage: tests/deciding.sh PROGRAM FOLDER
set -eu
mkdir -p "$2"
TIMEFORMAT='    explained in %1R s'
grep '^P' tests/deciding.txt | while read -r defect expected; do
    echo "$defect expected: $expected"
    token=$("$1" sweep scenarios/negative/p"${defect#P}"_*.toml --seeds 0..5000 2>/dev/null | grep -o -m 1 "SP1:[^ ']*")
    "$1" shrink "$token" --time 5s --out "$2/$defect.toml" >/dev/null 2>&1
    time "$1" explain "$2/$defect.toml" --out "$2/$defect.html" 2>/dev/null | grep -E -A 1 '^(Event|No single event) ' | sed 's/^/    /'
done
