#!/usr/bin/env bash
# `make test` and `make test-all`: builds and runs the tests of the named parts of the main workspace, and prints the totals.
# Usage, from the top of the checkout: [ONLY=PART_OF_A_NAME] test.sh TARGET framework|systems...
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
members=$(cargo tree --workspace --locked --depth 0 --prefix none | grep .)
top=$(pwd -P)

# Sets the options that select a part's test programs and its doc tests.
select_part() {
    local member folder part
    # With this package, both parts build a crate with the same features, and so only once.
    documented=(--locked -p stormproof-features)
    tested=("${documented[@]}" --tests)
    while read -r member; do
        folder=${member#*"($top/"}
        folder=${folder%)}
        case $folder in
            sim | sim/* | book/bank | tests/unoptimised) part=framework ;;
            *) part=systems ;;
        esac
        [[ $part == "$1" ]] || continue
        documented+=(-p "${member%% *}")
        # Those packages have the test programs of some crates.
        grep -qF -e "\"../../$folder/src/" -e "\"../../$folder/tests/" tests/unoptimised*/Cargo.toml ||
            tested+=(-p "${member%% *}")
    done <<<"$members"
}

# Two lanes run at once, because tests that wait for real processes would leave the cores idle.
run_lanes() {
    local lane niceness job jobs=()
    for lane in computing-tests waiting-tests; do
        if [[ $lane == computing-tests ]]; then niceness=10; else niceness=0; fi
        # Bash makes a background command ignore SIGINT. So may the caller, such as `nohup`, with other signals.
        # Tests send them and compare their defaults, and Ctrl-C should stop them.
        env --default-signal nice -n $niceness cargo test --quiet "${tested[@]}" \
            --no-fail-fast --config "target.'cfg(all())'.runner = ['$PWD/tests/lane.sh', '$lane']" ${ONLY:+"$ONLY"} &
        jobs+=($!)
    done
    for job in "${jobs[@]}"; do wait "$job" || status=1; done
}

run_doc_tests() {
    local code=0 said=$target/doc-tests.txt
    MALLOC_CONF=$huge_pages cargo test --quiet "${documented[@]}" --doc --no-fail-fast >"$said" 2>&1 || code=$?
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
    case $part in
        framework) echo '== The framework' ;;
        systems) echo '== The shipped systems, and the project as a whole' ;;
        *) echo "There is no part $part; name framework or systems." >&2 && exit 2 ;;
    esac
    select_part "$part"
    built=("${tested[@]}")
    # The frozen examples that need only the framework. They must compile, and are not run.
    [[ $part != framework ]] || built+=(-p stormproof-frozen --bench frozen-bank --bench frozen-counter)
    MALLOC_CONF=$huge_pages cargo build --profile test "${built[@]}"
    run_lanes
    [[ -n ${ONLY:-} ]] || run_doc_tests
done
echo '== Totals'
((status == 0)) || echo 'A test or its build failed; see above.'
awk -f tests/scripts/totals.awk "$STORMPROOF_RESULTS" "$STORMPROOF_SKIPS" || status=1
[[ $* == *systems* ]] || echo "Left out: the shipped systems and the tests of the whole project. \`make test-all\` runs them too."
exit $status
