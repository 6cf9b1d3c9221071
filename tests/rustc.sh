#!/usr/bin/env bash
# `make test` starts the compiler through this script, for settings that Cargo's profiles cannot express.
# Cargo does not know of them, so `cargo test` and `cargo run` use what `make test` has built, and the other way round.
# Bash, because other shells drop variables such as CARGO_BIN_EXE_stormproof-triage.
command=()
while [ $# -gt 0 ]; do
    # Incremental compilation makes a first build slower.
    if [[ $1 = -C && $2 = incremental=* ]]; then shift 2; else command+=("$1") && shift; fi
done
# With few cores, splitting crates gains nothing and costs a fifth more processor time.
[ "$(getconf _NPROCESSORS_ONLN)" -gt 4 ] || command+=(-C codegen-units=1)
# Test programs spend their time in libraries, and build in a quarter of the time without optimisation. These do not.
case $CARGO_PKG_NAME/$CARGO_CRATE_NAME in
    stormproof-consensus/all | stormproof-kernel/kernel | stormproof-rls/all | stormproof-runner/all) ;;
    stormproof-scenarios/files | stormproof-tests/tidy | stormproof-workspace/cluster) ;;
    *) [[ " ${command[*]} " != *" --test "* ]] || command+=(-C opt-level=0 -C strip=debuginfo) ;;
esac
# Inlining and these few passes give nearly all the speed of the whole optimiser, in three quarters of its time.
simplify='sroa,early-cse,simplifycfg,instcombine<no-verify-fixpoint>,jump-threading'
loops='loop(loop-rotate,indvars,loop-idiom,loop-deletion),simplifycfg,memcpyopt,dse'
[[ " ${command[*]} " != *" opt-level=s "* || " ${command[*]} " = *" opt-level=0 "* ]] ||
    command+=(-C no-prepopulate-passes -C "passes=function(lower-expect),cgscc(inline,function-attrs,function($simplify,$loops)),globaldce")
# Only the runner's integration tests need its line tables.
[ "$CARGO_PKG_NAME/$CARGO_CRATE_NAME" != stormproof-runner/runner ] || command+=(-C debuginfo=0)
# With huge pages, the compiler spends less time in page faults.
export MALLOC_CONF=thp:always,metadata_thp:always
exec "${command[@]}"
