#!/bin/sh
# Runs the tests of this folder, or those that are named, such as test_etcd or test_etcd.Class.test_method.
# They get a network of their own: ports are fixed, S2 listens on every address, and nothing can reach another machine.
# Usage: run.sh PROGRAM FOLDER_OF_THE_SERVERS [TEST]...
set -eu
STORMPROOF_PROGRAM=$(realpath "$1")
PATH=$(realpath "$2")/bin:$PATH:/usr/sbin
export STORMPROOF_PROGRAM
shift 2
unset http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY
cd "$(dirname "$0")"
# When the first process of a PID namespace ends, so do all servers that a failed test has left.
exec unshare --map-root-user --net --pid --mount-proc --kill-child \
    sh -c 'ip link set lo up && python3 -B -m unittest --verbose "$@"; exit $?' sh "$@"
