#!/usr/bin/env bash
# Installs the last commit as a user would, removes its sources, and uses the program in an empty folder.
# Usage: [QUICK=1] [PROGRAMS='simulator whole'] tests/scripts/installed.sh TARGET [packages] [git]
# All builds share the folder TARGET. QUICK builds the whole program without optimisation. The simulator needs Redis.
set -euo pipefail

top=$(cd "$(dirname "$0")/../.." && pwd)
mkdir -p "${1:?name a target folder}"
CARGO_TARGET_DIR=$(cd "$1" && pwd)
shift
[ $# -gt 0 ] || set -- packages git
commit=$(git -C "$top" rev-parse HEAD | cut -c 1-8)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Outside the checkout, rustup would choose another toolchain.
RUSTUP_TOOLCHAIN=$(cd "$top" && basename "$(rustc --print sysroot)")
# A Cargo home of its own keeps the checkouts of git URLs out of the user's. Downloads and settings are shared.
users=${CARGO_HOME:-$HOME/.cargo}
CARGO_HOME=$CARGO_TARGET_DIR/home
mkdir -p "$CARGO_HOME"
for name in registry config.toml; do
    [ ! -e "$users/$name" ] || ln -sfn "$users/$name" "$CARGO_HOME/$name"
done
export CARGO_HOME CARGO_TARGET_DIR RUSTUP_TOOLCHAIN
[ -z "${QUICK:-}" ] || export CARGO_PROFILE_RELEASE_OPT_LEVEL=0 CARGO_PROFILE_RELEASE_CODEGEN_UNITS=16
unset MAKEFLAGS MFLAGS

# expect CODE TEXT COMMAND...: the command must exit with CODE and print TEXT.
expect() {
    local code=$1 text=$2 actual=0
    shift 2
    echo "+ $*"
    "$@" >"$work/said" 2>&1 || actual=$?
    if [ "$actual" -ne "$code" ] || ! grep -qF -- "$text" "$work/said"; then
        cat "$work/said"
        echo "error: expected exit $code and \`$text\`, but it exited with $actual" >&2
        exit 1
    fi
}

# Both installers take the crate, and flags for `cargo install`.
install_from_packages() {
    rm -rf "$CARGO_TARGET_DIR/package"
    make -C "$work/clone" package PACKAGE=--no-verify
    mv "$work/clone" "$work/moved"
    CRATE=$1 "$work/moved/tests/install-packages.sh" "$CARGO_TARGET_DIR/package" "$work/unpacked" --root "$work/root" "${@:2}"
    rm -rf "$work/unpacked"
}

install_from_git() {
    cargo install --locked --git "file://$work/clone" --root "$work/root" "$@"
    mv "$work/clone" "$work/moved"
    rm -rf "$CARGO_HOME/git"
}

use_the_simulator() (
    local seed whole='cargo install --locked --force'
    PATH=$work/root/bin:$PATH
    expect 0 '0 existed already' stormproof examples "$work"
    cd "$work/programs/redis"
    expect 0 "($commit), simulator only" stormproof --version
    expect 0 'complete -F' stormproof completions bash
    expect 1 durability/ stormproof sweep redis.toml --seeds 0..10 --shrink-time 0 --out results
    seed=$(grep -m 1 '"verdict":"violated"' results/results.jsonl | grep -o '"seed":[0-9]*' | cut -d : -f 2)
    expect 0 lost.toml stormproof shrink redis.toml --seed "$seed" --effort 0 --out lost.toml
    expect 1 'not synced' stormproof explain lost.toml
    sed -i s/everysec/always/ redis.toml
    expect 0 PASSED stormproof sweep redis.toml --seeds 0..10

    expect 2 "$whole" stormproof sweep "$top/scenarios/fast"
    expect 2 "$whole" stormproof cluster up
    expect 0 'cargo test' stormproof new counter
    expect 0 counter/stormproof/sim/simulator/kernel cargo tree --manifest-path counter/Cargo.toml
)

use_the_whole_program() (
    local bug=scenarios/negative/p01_teardown_unlink.toml
    PATH=$work/root/bin:$PATH
    mkdir "$work/empty" && cd "$work/empty"
    expect 0 "($commit)" stormproof --version
    expect 2 'stormproof examples' stormproof sweep "$bug"
    expect 0 '0 existed already' stormproof examples
    expect 0 ': ok' stormproof check scenarios/fast scenarios/negative scenarios/regress scenarios/slow
    expect 0 'replay: ' stormproof sweep "$bug"
    expect 0 minimal.toml stormproof shrink "$bug" --seed 3 --effort 0 --out minimal.toml
    expect 1 report.html stormproof explain minimal.toml --out report.html
    expect 1 ' decides, at ' stormproof explain minimal.toml --text --guess
    grep 'No place in the code was found' "$work/said"
    # It checks the cluster file, and starts no node.
    expect 0 certs stormproof certs deploy/secure.toml

    expect 0 'cargo test' stormproof new counter
    mv counter "$work/project" && cd "$work/project"
    expect 0 'path = "stormproof/sim"' cat Cargo.toml
    cargo test
)

for program in ${PROGRAMS:=simulator whole}; do
    for way in "$@"; do
        echo "== $program, from $way"
        git clone --quiet "$top" "$work/clone"
        if [ "$program" = simulator ]; then
            time "install_from_$way" stormproof --features cli --profile cli
            use_the_simulator
        else
            time "install_from_$way" stormproof-scenarios
            use_the_whole_program
        fi
        rm -rf "${work:?}"/*
    done
done
echo "passed: $PROGRAMS, from $*"
