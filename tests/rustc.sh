#!/usr/bin/env bash
# `make test` starts the compiler through this script, for settings that Cargo's profiles cannot express.
# Cargo does not know of them, so `cargo test` and `cargo run` use what `make test` has built, and the other way round.
# Bash, because other shells drop variables such as CARGO_BIN_EXE_stormproof-triage.
command=()
while [ $# -gt 0 ]; do
    # Incremental compilation makes a first build slower.
    if [[ $1 = -C && $2 = incremental=* ]]; then shift 2; else command+=("$1") && shift; fi
done
# Test programs spend their time in libraries, and build much sooner without optimisation. These do not.
case $CARGO_PKG_NAME/$CARGO_CRATE_NAME in
    stormproof-consensus/all | stormproof-kernel/kernel | stormproof-rls/all | stormproof-runner/all) ;;
    stormproof-scenarios/files | stormproof-tests/tidy | stormproof-workspace/cluster) ;;
    *) [[ " ${command[*]} " != *" --test "* ]] || command+=(-C opt-level=0 -C strip=debuginfo) ;;
esac
if [ "$(getconf _NPROCESSORS_ONLN)" -le 4 ]; then
    # With few cores, splitting crates gains nothing and costs a fifth more processor time.
    command+=(-C codegen-units=1)
    # Inlining and these few passes give nearly all the speed of the whole optimiser, in three quarters of its time.
    if [[ " ${command[*]} " = *" opt-level=s "* && " ${command[*]} " != *" opt-level=0 "* ]]; then
        each='sroa,early-cse,simplifycfg,instcombine<no-verify-fixpoint>,jump-threading'
        each+=',loop(loop-rotate,indvars,loop-idiom,loop-deletion),simplifycfg,memcpyopt,dse'
        command+=(-C no-prepopulate-passes -C "passes=function(lower-expect),cgscc(inline,function-attrs,function($each)),globaldce")
    fi
fi
# Only the runner's integration tests need its line tables.
[ "$CARGO_PKG_NAME/$CARGO_CRATE_NAME" != stormproof-runner/runner ] || command+=(-C debuginfo=0)
# With huge pages, the compiler spends less time in page faults.
export MALLOC_CONF=thp:always,metadata_thp:always
exec "${command[@]}"
