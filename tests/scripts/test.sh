#!/usr/bin/env bash
# `make test`: builds and runs all tests of the main workspace, the framework's first, and prints the totals.
# Usage, from the top of the checkout: [ONLY=PART_OF_A_NAME] test.sh TARGET [computing-tests|waiting-tests]
set -euo pipefail
# Cargo would complain that it cannot reach the job server of make.
unset MAKEFLAGS MFLAGS

mkdir -p "${1:?name the target folder}"
target=$(cd "$1" && pwd)
lanes=("${@:2}")
((${#lanes[@]})) || lanes=(computing-tests waiting-tests)
export STORMPROOF_RESULTS=$target/results.tsv STORMPROOF_SKIPS=$target/skipped.txt
: >"$STORMPROOF_RESULTS"
: >"$STORMPROOF_SKIPS"

# The compiler's allocator is faster with huge pages, which many distributions give only on request.
huge_pages=${MALLOC_CONF-thp:always,metadata_thp:always}

# tests/unoptimised has the test programs of these crates.
selection=(--workspace --locked --tests)
while read -r crate; do
    selection+=(--exclude "stormproof-$crate")
done < <(sed -n 's|.* path = "\.\./\.\./[a-z]*/\([a-z]*\)/.*|\1|p' tests/unoptimised/Cargo.toml | sort -u)

# Two lanes run at once, because tests that wait for real processes would leave the cores idle.
run_lanes() {
    local lane niceness job jobs=()
    for lane in "${lanes[@]}"; do
        if [[ $lane == computing-tests ]]; then niceness=10; else niceness=0; fi
        # Bash makes a background command ignore SIGINT. So may the caller, such as `nohup`, with other signals.
        # Tests send them and compare their defaults, and Ctrl-C should stop them.
        STORMPROOF_PART=$1 env --default-signal nice -n $niceness cargo test --quiet "${selection[@]}" \
            --no-fail-fast --config "target.'cfg(all())'.runner = ['$PWD/tests/lane.sh', '$lane']" ${ONLY:+"$ONLY"} &
        jobs+=($!)
    done
    for job in "${jobs[@]}"; do wait "$job" || status=1; done
}

run_doc_tests() {
    local code=0 said=$target/doc-tests.txt
    MALLOC_CONF=$huge_pages cargo test --quiet --workspace --locked --doc --no-fail-fast >"$said" 2>&1 || code=$?
    printf '%s\tdoc tests\t%s\n' $code "$(grep '^test result: ' "$said" | xargs)" >>"$STORMPROOF_RESULTS"
    if ((code == 0)); then
        echo 'ok      doc tests'
    else
        cat "$said"
        status=1
    fi
}

MALLOC_CONF=$huge_pages cargo build --profile test "${selection[@]}"
status=0
echo '== The framework'
run_lanes framework
echo '== The shipped systems, and the project as a whole'
run_lanes systems
if [[ -z ${ONLY:-} && ${lanes[*]} == *waiting-tests ]]; then run_doc_tests; fi
echo '== Totals'
((status == 0)) || echo 'A test or its build failed; see above.'
awk -f tests/scripts/totals.awk "$STORMPROOF_RESULTS" "$STORMPROOF_SKIPS"
exit $status
