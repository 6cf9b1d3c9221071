#!/usr/bin/env bash
# `make test` starts the compiler through this script, for settings that Cargo's profiles cannot express.
# Cargo does not know of them, so `cargo test` and `cargo run` use what `make test` has built, and the other way round.
# Bash, because other shells drop variables such as CARGO_BIN_EXE_stormproof-triage.
command=()
while [ $# -gt 0 ]; do
    # Incremental compilation makes a first build slower.
    if [[ $1 = -C && $2 = incremental=* ]]; then shift 2; else command+=("$1") && shift; fi
done
has() { [[ " ${command[*]} " = *" $1 "* ]]; }
# Test programs spend their time in libraries, and build much sooner without optimisation. These do not.
case $CARGO_PKG_NAME/$CARGO_CRATE_NAME in
    stormproof-atproto/all | stormproof-consensus/all | stormproof-edge/all | stormproof-kernel/kernel) ;;
    stormproof-rls/all | stormproof-runner/all | stormproof-scenarios/files | stormproof-workspace/cluster) ;;
    stormproof-tests/determinism | stormproof-tests/isolation | stormproof-tests/tidy) ;;
    # This one traces its own lines.
    stormproof-scenarios/starter) command+=(-C opt-level=0) ;;
    *) ! has --test || command+=(-C opt-level=0 -C debuginfo=0 -C strip=debuginfo) ;;
esac
cores=$(getconf _NPROCESSORS_ONLN)
# With few cores, splitting crates gains nothing and costs a fifth more processor time.
[ "$cores" -gt 4 ] || command+=(-C codegen-units=1)
if has opt-level=s && ! has opt-level=0; then
    # Level 2 inlines more, which takes a third off simulated runs. A profile would have to name each of our crates.
    [[ $CARGO_PKG_NAME != stormproof* ]] || command+=(-C opt-level=2)
    if [ "$cores" -le 4 ]; then
        # Inlining and these few passes give nearly all the speed of the whole optimiser, in three quarters of its time.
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
