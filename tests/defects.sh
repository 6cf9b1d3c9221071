#!/usr/bin/env bash
# Writes defects-table.md beside FILE. Results are kept in FILE, so a second call goes on where the first was stopped.
# Remove FILE after a change of the sources: it does not know which build its results are from.
# Usage: tests/defects.sh PROGRAM FILE
set -euo pipefail
table() { "$program" defects --table --keep "$kept" "$@" | cut -d'|' -f1-7,12; }
program=$1 kept=$2
{
    printf '# The table of defects\n\n`make defects` writes this page. It is the best case: many scenarios were tuned on their defect.\n\n## Every defect\n\n'
    table
    printf '\n## The two that need threads\n\n```text\n'
    make --no-print-directory loom 2>/dev/null | grep -oE '[0-9]+ orders are right; P.*'
    printf '```\n\n## The rarest, with each strategy\n\n'
    table --strategy uniform,biased,pct P23 P26 P36 P39 P61 P62 P68 P77 || test $? -eq 1
    printf '\n## Random pairs\n\n'
    table --pairs 30 --ranges 3
} | tee "$kept.md"
mv "$kept.md" "$(dirname "$kept")/defects-table.md"
