#!/bin/sh
# Two shells share a workspace. The exit code 1, which reports damage, fails the run.
# shellcheck source-path=SCRIPTDIR
. ./operator.sh

work() {
    while IFS=' ,}' read -r _ step _ action _; do
        operation=$step
        case $action in
            0) perform 37 workspace snapshot w --name "s$step" ;;
            1) perform 37 workspace repair w ;;
            2) perform 37 workspace project w ;;
            *)
                perform 37 workspace append w --domain tx --payload "$step" --json || continue
                member first "$output"
                fact log.acked "\"log\": \"w\", \"index\": $value, \"digest\": $step"
                ;;
        esac
    done </dev/steps
}

until [ -e w/format.json ] || perform 7 workspace init w; do sleep 0.02; done
work &
work
wait
operation=100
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
