#!/bin/sh
# `make tuned`: builds the simulator twice, first to count where sweeps spend their time, then optimised for that.
# Usage: tuned.sh TARGET-FOLDER
set -eu
PATH=$(rustc --print target-libdir)/../bin:$PATH
# Another version could not read the counts, which would show only after the first build.
version=$(rustc -vV | sed -n 's/^LLVM version: \([0-9]*\).*/\1/p')
if ! llvm-profdata --version 2>/dev/null | grep -q "version $version\."; then
    echo "error: llvm-profdata $version is missing; run \`rustup component add llvm-tools\`" >&2
    exit 2
fi
out=$(mkdir -p "$1/tuned" && cd "$1/tuned" && pwd)
# With a target, the flags do not apply to build scripts and macros.
host=$(rustc --print host-tuple)

# Builds with these flags, and sweeps other seeds than the benchmarks. Threads would compete for the counters.
build_and_sweep() {
    RUSTFLAGS=$1 cargo build --locked --profile tuned --target "$host" --target-dir "$out" --no-default-features --features planted
    rm -rf "$out/counts" "$out/$2"
    # So few seeds do not fire every fault, which is exit code 6.
    "$out/$host/tuned/stormproof" sweep scenarios/fast --seeds 1000000..1000012 --jobs 1 --recheck 0 --out "$out/$2" >"$out/$2.txt" ||
        [ $? -eq 6 ] || { echo "error: the sweep failed; see $out/$2.txt" >&2 && exit 1; }
}

build_and_sweep "-Cprofile-generate=$out/counts" before
llvm-profdata merge -o "$out/counts.profdata" "$out/counts"
build_and_sweep "-Cprofile-use=$out/counts.profdata" after
cmp "$out/before/results.jsonl" "$out/after/results.jsonl"
cp "$out/$host/tuned/stormproof" "$out/stormproof"
echo "The tuned program is $out/stormproof; its runs are the same as before."
