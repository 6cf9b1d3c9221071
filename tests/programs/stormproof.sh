#!/bin/sh
# A client in the shell: reads and writes keys with `stormproof rcs`.

# Usage: perform ID ACTION INPUT ARGUMENT... Returns whether the operation succeeded.
perform() {
    id=$1 action=$2
    echo "{\"kind\": \"history.invoke\", \"id\": $id, \"action\": \"$action\", \"input\": $3}" >/dev/facts
    shift 3
    output=$(stormproof rcs "$@" </dev/null)
    case $?,$action in
        0,read) outcome=ok ;;
        0,write | 1,read) outcome=ok output=null ;;
        3,* | 5,write) outcome=fail output=null ;;
        4,*) outcome=info output=null ;;
        *) exit 1 ;;
    esac
    echo "{\"kind\": \"history.complete\", \"id\": $id, \"outcome\": \"$outcome\", \"output\": $output}" >/dev/facts
    [ $outcome = ok ]
}

while IFS=' ,}' read -r _ step _ key _ reads _; do
    if [ "$reads" = 1 ]; then
        perform "$step" read "$key" get "$key"
    else
        perform "$step" write "[$key, $step]" put "$key" "$step"
    fi
done </dev/steps
node=$(uname -n)
for key in 0 1; do
    until perform "${node##*-}" read $key get $key; do sleep 0.1; done
done
