#!/usr/bin/env bash
# Checks that programs on unmodified libraries run in the simulator, repeat their runs, and have their bugs found.
# Usage: check.sh [SEEDS [STEP]...]; by default 0..1000 and all steps. After `build`, the others may run at once.
# `locked` is the part of `build` that all steps but `older` need.
# With STORMPROOF_REWRITE=1, the newly shrunk files replace those in found/.
set -euo pipefail
cd "$(dirname "$0")"
unset CARGO_TARGET_DIR
seeds=${1:-0..1000}
steps=("${@:2}")
((${#steps[@]})) || steps=(build axum tonic actix web bugs guide older ours postgres)
out=../../target/hosted/check
said=$(mktemp)
trap 'rm -f "$said"' EXIT
TIMEFORMAT='  processor time: %1U s user, %1S s system'

fail() {
    echo "$0: $*" >&2
    exit 1
}

# Usage: expect EXIT_CODE BUILD ARGUMENT...
expect() {
    local code=0
    "$out/$2/programs" "${@:3}" >"$said" 2>&1 || code=$?
    ((code == $1)) || fail "$(cat "$said")"$'\n'"${*:2}: exit code $code instead of $1"
}

# Builds the workspace in the current folder, and keeps its program under a name.
compile() {
    cargo build --locked
    mkdir -p "$out/$1"
    cp -f ../../target/hosted/debug/programs "$out/$1"
    echo "$1: $(cargo tree --locked --depth 1 --prefix none | grep -E '^(actix|actix-web|axum|reqwest|tokio|tonic) ' | xargs)"
}

build_locked() {
    compile locked
    cargo test --locked --quiet -- --skip guide::
}

# Cargo allows one version of a semver range in a lock, so the older versions need a copy of the workspace. It lies as
# deep as the original, which keeps the relative paths valid and shares the target folder.
build() {
    build_locked
    local copy=../../target/hosted-older
    rm -rf "$copy"
    mkdir -p "$copy"
    cp -pR .cargo Cargo.toml Cargo.lock orders ours src "$copy"
    (
        cd "$copy"
        # Later versions of these need a later tokio.
        cargo update --quiet reqwest --precise 0.13.5
        cargo update --quiet hyper-util --precise 0.1.21
        cargo update --quiet actix-server --precise 2.8.0
        cargo update --quiet tokio-util --precise 0.7.17
        cargo update --quiet tokio --precise 1.48.0
        # That actix-server uses these features without asking for them.
        cargo add --quiet --package programs actix-rt@2.15 --no-default-features --features net,signal
        compile older
    )
}

# Usage: repeats BUILD SCENARIO SEEDS
repeats() {
    local jobs runs distinct results=$out/$1/$2
    for jobs in 1 4; do
        echo "$2, $1 versions, --jobs $jobs"
        time expect 0 "$1" sweep "scenarios/$2.toml" --seeds "$3" --jobs $jobs --out "$results-$jobs"
        tail -n 1 "$said" | sed 's/^/  /'
        expect 0 "$1" history "scenarios/$2.toml" --seed "${3%..*}" --out "$results-$jobs.marks"
    done
    # The fingerprints in the results leave out some values of marks.
    diff "$results"-{1,4}.marks || fail "$2: the marks of two processes differ"
    cmp "$results"-{1,4}/results.jsonl || fail "$2: the two sweeps differ"
    runs=$(wc -l <"$results-1/results.jsonl")
    distinct=$(grep -o '"fingerprint":"[0-9a-f]*"' "$results-1/results.jsonl" | sort -u | wc -l)
    ((runs == ${3#*..} - ${3%..*} && distinct == runs)) || fail "$2: $distinct fingerprints in $runs runs of $3"
    echo "  both sweeps have the same results, with $distinct different fingerprints"
}

# Usage: reproduces BUILD FILE. The fixed code is the locked build without a planted defect.
reproduces() {
    local signature
    signature=$(grep '^signature = ' "$2") || fail "$2 has no signature"
    expect 1 "$1" replay "$2" --json
    grep -qF "\"signature\":${signature#signature = }" "$said" || fail "$2 fails in another way"
    # `shrink` chose `reached` without seeing the fix, which may remove the call that a crash waits for.
    sed -E '/^(defect|caught_by|reached) *=/d' "$2" >"$out/fixed.toml"
    expect 0 locked sweep "$out/fixed.toml"
    echo "  $2 fails with the bug and passes without it"
}

# Usage: finds BUILD SCENARIO. A sweep passes when it catches a planted defect, and fails on any other bug.
finds() {
    local failed seed results=$out/$1/$2
    expect 0 "$1" sweep "scenarios/$2.toml" --seeds 0..100 --all --shrink-time 0 --out "$results"
    failed=$(grep '"verdict":"violated"' "$results/results.jsonl" | grep -o '"seed":[0-9]*' | cut -d : -f 2)
    ! grep -vE '"verdict":"(passed|vacuous|violated)"' "$results/results.jsonl" || fail "$2: these runs fail otherwise"
    seed=${failed%%$'\n'*}
    echo "$2, $1 versions: $(wc -l <<<"$failed") of 100 seeds fail"
    expect 0 "$1" shrink "scenarios/$2.toml" --seed "$seed" --time 20s --out "$results.toml"
    echo "  seed $seed shrinks: $(tr -d '#\n' <"$results.toml" | grep -oE 'events +[0-9]+ +-> +[0-9]+' | xargs)"
    grep -E '^# (this failure|that is)' "$results.toml" | tr '#' ' ' || echo "  it needs no weakness of the disk"
    reproduces "$1" "$results.toml"
    [[ -z ${STORMPROOF_REWRITE:-} ]] || cp "$results.toml" found/
    reproduces "$1" "found/$2.toml"
    # A release wrote this copy, so it is never rewritten.
    reproduces "$1" "../../scenarios/tests/released/6e590f6/hosted/$2.toml"
}

# The guide's projects are linked to the libraries of this workspace; see guide-cargo.sh.
follow_guide() {
    local libraries
    libraries=$(cargo build --locked --message-format json | grep -oE '[^"]*/lib(axum|client|reqwest|serde|stormproof|stormproof_node|tokio|tracing)-[0-9a-f]+\.rlib')
    GUIDE_LIBRARIES=$libraries cargo test --locked --quiet --test starter guide::
}

for step in "${steps[@]}"; do
    case $step in
        build) build ;;
        locked) build_locked ;;
        axum | tonic | actix | web) repeats locked "$step" "$seeds" ;;
        bugs) for scenario in again unsynced cancelled; do finds locked $scenario; done ;;
        guide) follow_guide ;;
        postgres) cargo test --locked --quiet -p programs -p orders --test postgres ;;
        older) for scenario in axum tonic actix; do repeats older $scenario 0..100; done ;;
        ours)
            cargo build --locked -p ours
            mkdir -p "$out/ours"
            cp -f ../../target/hosted/debug/ours "$out/ours/programs"
            for scenario in gateway front; do repeats ours $scenario "$seeds"; done
            ;;
        *) fail "there is no step $step: name build, locked, axum, tonic, actix, web, bugs, guide, older, ours or postgres" ;;
    esac
done
