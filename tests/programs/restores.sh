#!/bin/sh
# Takes a backup, loses the primary, gives the edge one more record, and restores the backup. No record may be lost.
# shellcheck source-path=SCRIPTDIR
. ./operator.sh

# A new name makes a sync write the directory again, even if the last one failed.
remember() { until mktemp notes/synced-XXXXXXXX >/dev/null && sync notes; do sleep 0.1; done; }

# Usage: begins PHASE
# Faults also end this script. Like an operator, it then repeats the phase that it had not finished.
begins() {
    phase=$1
    [ ! -e "notes/$phase" ] || return 1
    IFS=' ,}' read -r _ step _ delay _ fault _ <&3 || fail "each phase needs a step: raise limits.requests"
}

finished() {
    until true >"notes/$phase"; do sleep 0.1; done
    remember
}

read_all() {
    until perform 13 rcs get key || [ "$code" = 1 ]; do sleep 0.3; done
    received "$output"
    read_ledger
}

exec 3</dev/steps
remember
if begins write; then
    insist 1 cluster up
    fact delivery.sent '"message": "record-key"'
    insist 34 rcs put key record-key
    fact delivery.acked '"message": "record-key"'
    store "edge put" "record-$step"
    insist 1 cluster down
    finished
fi
if begins back-up; then
    cue "$fault" "$delay"
    until rm -rf monday && perform 1 cluster backup monday; do sleep 0.1; done
    wait
    finished
fi
if begins lose; then
    rm -rf data/primary-0
    insist 1 cluster up edge-0
    store "edge put" "record-$step"
    insist 1 cluster down
    finished
fi
if begins restore; then
    cue "$fault" $((3 * delay))
    insist 1 cluster restore monday
    finished
fi
insist 1 cluster up
read_back read_all
fact workload.done
