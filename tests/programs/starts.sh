#!/bin/sh
# Hands records to an edge while it and its primary keep restarting, and then reads the ledger.
# shellcheck source-path=SCRIPTDIR
. ./operator.sh

# A command that finds the edge down waits out most faults, so the next one does not wait for it.
while IFS=' ,}' read -r _ step _; do
    sleep 0.07
    operation=$step
    store "edge put" "record-$step-a" "record-$step-b" "record-$step-c" &
done </dev/steps
wait
operation=0
read_back read_ledger
