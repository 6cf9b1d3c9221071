#!/bin/sh
# Two shells share a workspace. The exit code 1, which reports damage, fails the run.
# shellcheck source-path=SCRIPTDIR
. ./operator.sh

# Usage: append NUMBER
append() {
    perform 37 workspace append w --domain tx --payload "$1" --json || return
    member first "$output"
    fact log.acked "\"log\": \"w\", \"index\": $value, \"digest\": $1"
}

work() {
    while IFS=' ,}' read -r _ step _ action _; do
        operation=$step
        case $action in
            0) perform 37 workspace snapshot w --name "s$step" ;;
            1) perform 37 workspace repair w ;;
            2) perform 37 workspace project w ;;
            *) append "$step" ;;
        esac
    done </dev/steps
}

until [ -e w/format.json ] || perform 7 workspace init w; do sleep 0.02; done
work &
work
wait
operation=100
# Faults may have failed every append so far, and the workspace must take one again.
until append "$operation"; do sleep 0.02; done
insist 37 workspace log w --json
digests=
for event in $output; do
    member payload "$event"
    [ -z "$value" ] || digests=${digests:+$digests,}$value
done
fact log.read "\"log\": \"w\", \"from\": 1, \"digests\": [$digests]"
insist 37 workspace verify w
insist 37 workspace project w
fact workload.done
