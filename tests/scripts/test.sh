#!/usr/bin/env bash
# `make test`, `test-all` and `quick`: builds and runs tests of the main workspace, and prints the totals.
# Usage, from the top of the checkout: [ONLY=PART_OF_A_NAME] [PROGRAM=PATH] test.sh TARGET PART...
# A part is `framework`, `systems`, or the folders of some crates in one argument, separated by spaces.
# PROGRAM is what tests/verdicts runs; by default, the simulator of this checkout.
set -euo pipefail
# Cargo would complain that it cannot reach the job server of make.
unset MAKEFLAGS MFLAGS

mkdir -p "${1:?name the target folder}"
target=$(cd "$1" && pwd)
shift
export STORMPROOF_RESULTS=$target/results.tsv STORMPROOF_SKIPS=$target/skipped.txt
: >"$STORMPROOF_RESULTS"
: >"$STORMPROOF_SKIPS"

# The compiler's allocator is faster with huge pages, which many distributions give only on request.
huge_pages=${MALLOC_CONF-thp:always,metadata_thp:always}
# With this package, every selection builds a crate with the same features, and so only once.
shared=(--locked -p stormproof-features)
given_program=${PROGRAM:+$(realpath -- "$PROGRAM")}
export PROGRAM=${given_program:-$target/simulator/stormproof}

declare -A package_in
framework=() systems=()
members=$(cargo tree --workspace --locked --depth 0 --prefix none | grep .)
while read -r member; do
    folder=${member#*"($(pwd -P)/"}
    folder=${folder%)}
    package_in[$folder]=${member%% *}
    case $folder in
        sim | sim/* | book/bank | tests/unoptimised | tests/verdicts) framework+=("$folder") ;;
        *) systems+=("$folder") ;;
    esac
done <<<"$members"

# Sets the options that select the tests of the crates in these folders.
# `moved` has the test programs that they leave to tests/unoptimised*, unless that whole package is selected anyway.
select_crates() {
    local folder owner name is_moved
    tested=() moved=() documented=()
    for folder in "$@"; do
        [[ -v package_in[$folder] ]] || fail "There is no part $folder; name framework, systems or a crate's folder."
        if [[ -f $folder/src/lib.rs ]] && ! grep -qx 'doctest = false' "$folder/Cargo.toml"; then
            documented+=(-p "${package_in[$folder]}")
        fi
        is_moved=
        for owner in tests/unoptimised tests/unoptimised-systems; do
            while read -r name; do
                is_moved=1
                [[ " $* " == *" $owner "* ]] || moved+=(-p "${package_in[$owner]}" --test "$name")
            done < <(grep -F -e "\"../../$folder/src/" -e "\"../../$folder/tests/" "$owner/Cargo.toml" | cut -d '"' -f 2)
        done
        [[ -n $is_moved ]] || tested+=(-p "${package_in[$folder]}")
    done
}

fail() {
    echo "$*" >&2
    exit 2
}

build() {
    MALLOC_CONF=$huge_pages cargo build --profile test "${shared[@]}" "$@"
}

# Builds the simulator too, in the same call of Cargo, which then keeps the cores busy.
build_with_simulator() {
    build "$@" -p stormproof --bin stormproof
    # The whole program has the same name, so Cargo may replace this file at any time.
    mkdir -p "${PROGRAM%/*}"
    ln -f "$target/debug/stormproof" "$PROGRAM"
}

# Two lanes run at once, because tests that wait for real processes would leave the cores idle.
run_lanes() {
    local lane niceness job jobs=()
    for lane in computing-tests waiting-tests; do
        if [[ $lane == computing-tests ]]; then niceness=10; else niceness=0; fi
        # Bash makes a background command ignore SIGINT. So may the caller, such as `nohup`, with other signals.
        # Tests send them and compare their defaults, and Ctrl-C should stop them.
        env --default-signal nice -n $niceness cargo test --quiet "${shared[@]}" "$@" \
            --no-fail-fast --config "target.'cfg(all())'.runner = ['$PWD/tests/lane.sh', '$lane']" ${ONLY:+"$ONLY"} &
        jobs+=($!)
    done
    for job in "${jobs[@]}"; do wait "$job" || status=1; done
}

run_doc_tests() {
    local code=0 said=$target/doc-tests.txt
    MALLOC_CONF=$huge_pages cargo test --quiet "${shared[@]}" "$@" --doc --no-fail-fast >"$said" 2>&1 || code=$?
    printf '%s\tdoc tests\t%s\n' $code "$(grep '^test result: ' "$said" | xargs)" >>"$STORMPROOF_RESULTS"
    if ((code == 0)); then
        echo 'ok      doc tests'
    else
        cat "$said"
        status=1
    fi
}

status=0
for part in "$@"; do
    only_built=()
    case $part in
        framework)
            echo '== The framework'
            folders=("${framework[@]}")
            # The frozen examples that need only the framework.
            only_built=(-p stormproof-frozen --bench frozen-bank --bench frozen-counter)
            ;;
        systems)
            echo '== The shipped systems, and the project as a whole'
            folders=("${systems[@]}")
            ;;
        *) read -ra folders <<<"$part" ;;
    esac
    select_crates "${folders[@]}"
    ((${#moved[@]} == 0)) || build "${moved[@]}"
    if [[ " ${folders[*]} " == *" tests/verdicts "* && -z $given_program ]]; then
        build_with_simulator --tests "${tested[@]}" "${only_built[@]}"
    elif ((${#tested[@]} > 0)); then
        build --tests "${tested[@]}" "${only_built[@]}"
    fi
    ((${#moved[@]} == 0)) || run_lanes "${moved[@]}"
    ((${#tested[@]} == 0)) || run_lanes --tests "${tested[@]}"
    [[ -n ${ONLY:-} ]] || ((${#documented[@]} == 0)) || run_doc_tests "${documented[@]}"
done
echo '== Totals'
((status == 0)) || echo 'A test or its build failed; see above.'
awk -f tests/scripts/totals.awk "$STORMPROOF_RESULTS" "$STORMPROOF_SKIPS" || status=1
[[ $* != framework ]] || echo "Left out: the shipped systems and the tests of the whole project. \`make test-all\` runs them too."
exit $status
