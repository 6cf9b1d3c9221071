#!/bin/sh
# Appends to a log and adds edges to a graph, and repeats each failed command as it says.
# shellcheck source-path=SCRIPTDIR
. ./operator.sh

WEIGHT=100

# Usage: grow VERTEX
grow() {
    token=
    fact delivery.sent "\"message\": \"record-$1\""
    until perform 34 territory grow 1 "$1" --weight $WEIGHT --json --deadline 1 ${token:+--retry "$token"}; do
        member retry "$output"
        token=${value:-$token}
    done
    fact delivery.acked "\"message\": \"record-$1\""
}

read_all() {
    insist 3 log read --log 1
    received "$output"
    insist 3 territory export edges.csv
    while IFS=, read -r from to weight; do
        case $from,$to in
            record-*) received "$from" ;;
            1,*)
                # A weight may decay a little. A greater one than was sent counts as a second delivery.
                [ "$weight" -lt $((WEIGHT - 1)) ] || received "record-$to"
                [ "$weight" -le $WEIGHT ] || received "record-$to"
                ;;
        esac
    done <edges.csv
}

# The import also waits until the cluster is ready.
printf 'from,to,weight\nrecord-imported,hub,%s\n' $WEIGHT >import.csv
fact delivery.sent '"message": "record-imported"'
insist 34 territory import import.csv
fact delivery.acked '"message": "record-imported"'
# A growth sends its write after about 100 ms, and an append after about 10 ms.
while IFS=' ,}' read -r _ step _ delay _ grows _; do
    if [ "$grows" = 1 ]; then
        cue partition $((100000 + 3 * delay))
        grow "$step"
    else
        cue partition $((12000 + delay / 2))
        store "log append --log 1" "record-$step-a" "record-$step-b" "record-$step-c"
    fi
    wait
done </dev/steps
read_back read_all
