#!/bin/sh
# Cargo starts each test program through this script in both lanes of `make test`; the program runs in exactly one.
# Usage: lane.sh computing-tests|waiting-tests PROGRAM [ARGUMENT]...
# Each program appends its totals to the file STORMPROOF_RESULTS.
lane=$1
shift
name=${1##*/}
name=${name%-*}
case $name in
    all | *_all | simulated | verdicts) its=computing-tests ;;
    *) its=waiting-tests ;;
esac
[ "$its" = "$lane" ] || exit 0
title="${CARGO_MANIFEST_DIR#"$(cd "${0%/*}/.." && pwd -P)"/} $name"
case $title in
    tests/unoptimised*) title=$(echo "$name" | sed 's,_,/,; s,_, ,') ;;
esac
# Printed in one piece, because the other lane prints too. A pipe would stay open as long as a process that a test left.
said=$(mktemp)
began=$(date +%s)
"$@" >"$said" 2>&1
code=$?
result=$(grep '^test result: ' "$said" | tail -n 1)
printf '%s\t%s\t%s\n' "$code" "$title" "$result" >>"${STORMPROOF_RESULTS:-/dev/null}"
if [ $code = 0 ]; then
    # A program without the usual harness prints no count.
    count=$(echo "$result" | cut -d " " -f 4)
    printf 'ok      %-48s %4s tests %4s s\n' "$title" "${count:-its}" $(($(date +%s) - began))
else
    printf '%s\n' "FAILED  $title" "$(grep . "$said")"
fi
rm "$said"
exit $code
