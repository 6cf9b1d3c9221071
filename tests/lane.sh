#!/bin/sh
# Cargo starts each test program through this script in both lanes of `make test`; the program runs in exactly one.
# Usage: lane.sh computing-tests|waiting-tests PROGRAM [ARGUMENT]...
lane=$1
shift
name=${1##*/}
name=${name%-*}
case $name in
    all | simulated) its=computing-tests ;;
    *) its=waiting-tests ;;
esac
[ "$its" = "$lane" ] || exit 0
# Printed in one piece, because the other lane prints too. A pipe would stay open as long as a process that a test left.
said=$(mktemp)
began=$(date +%s)
"$@" >"$said" 2>&1
code=$?
printf '%s\n' "== $CARGO_PKG_NAME $name, $(($(date +%s) - began)) s" "$(grep . "$said")"
rm "$said"
exit $code
