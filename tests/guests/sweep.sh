#!/usr/bin/env bash
# Sweeps each protocol under the faults that it must survive, then shows the failure of omnipaxos on links that reorder.
# Usage: ./sweep.sh SEEDS
set -euo pipefail
programs=../../target/guests/debug
for case in omnipaxos:ordered quepaxa:storm raft:storm raft-io:storm quinn:network; do
    printf '%-10s %-8s ' "${case%:*}" "${case#*:}"
    "$programs/${case%:*}" sweep "scenarios/${case#*:}.toml" --seeds "$1" 2>/dev/null | tail -n 1
done
# These two must end with a violation, which is exit code 1.
code=0
said=$("$programs/omnipaxos" sweep scenarios/reordering.toml --seeds 0..1000 2>/dev/null) || code=$?
test "$code" -eq 1
grep -A 2 '^  agreement' <<<"$said"
code=0
"$programs/omnipaxos" explain found/omnipaxos_disagrees.toml --out "$programs/../omnipaxos.html" || code=$?
test "$code" -eq 1
