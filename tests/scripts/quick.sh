#!/usr/bin/env bash
# `make quick`: formats and lints the named crates, or else those that changed, and runs the tests that matter for them.
# It only filters: the build is that of `make test-all`.
# Usage, from the top of the checkout: [SINCE=COMMIT] quick.sh TARGET [NAME_OR_FOLDER]...
set -euo pipefail
# Cargo would complain that it cannot reach the job server of make.
unset MAKEFLAGS MFLAGS
target=${1:?name the target folder}
shift

fail() {
    echo "make quick: $*" >&2
    exit 2
}

declare -A package_in changed=() tested=([tests/tidy]=1)
members=$(cargo tree --workspace --locked --depth 0 --prefix none | grep .)
while read -r member; do
    folder=${member#*"($(pwd -P)/"}
    package_in[${folder%)}]=${member%% *}
done <<<"$members"

select_named() {
    local folder
    for folder in "${!package_in[@]}"; do
        if [[ $folder == "${1%/}" || ${package_in[$folder]} == @("$1"|"stormproof-$1") ]]; then
            changed[$folder]=1
            return
        fi
    done
    fail "there is no crate $1; name one such as edge, or its folder, such as actors/edge"
}

select_changed() {
    local since file folder
    since=${SINCE:-$(git merge-base HEAD '@{upstream}' 2>/dev/null || echo HEAD)}
    git rev-parse --quiet --verify "$since^{commit}" >/dev/null ||
        fail "git cannot compare with $since; set SINCE to a commit, or name crates: make quick CRATES=edge"
    while IFS= read -r -d '' file; do
        [[ $file != *.md ]] || continue
        folder=$(dirname -- "$file")
        until [[ -f $folder/Cargo.toml ]]; do folder=$(dirname -- "$folder"); done
        # The crate `tests` needs all shipped systems, and has many scripts beside it that it does not use.
        [[ $folder != tests || $file == tests/@(all/*|*.rs|Cargo.toml) ]] || folder=.
        if [[ -v package_in[$folder] ]]; then
            changed[$folder]=1
        else
            echo "Only tidy checks this, because it is in no crate of the main workspace: $file"
        fi
    done < <(git diff -z --name-only --no-renames "$since" -- && git ls-files -z --others --exclude-standard)
}

# Prints the crates that have most of the tests of the crate in this folder, besides its own.
tested_elsewhere() {
    case $1 in
        sim) echo sim/simulator/hosted tests/verdicts ;;
        sim/simulator/hosted | sim/simulator/kernel | sim/simulator/oracles | sim/simulator/scenario) echo tests/verdicts ;;
        sim/tools/explain | sim/tools/runner | sim/tools/search) echo tests/verdicts ;;
    esac
}

for name in "$@"; do select_named "$name"; done
(($# > 0)) || select_changed

packages=()
for folder in "${!changed[@]}"; do
    packages+=(-p "${package_in[$folder]}")
    for other in "$folder" $(tested_elsewhere "$folder"); do
        [[ ! -v package_in[$other] ]] || tested[$other]=1
    done
done
echo "Testing ${!tested[*]}"
if ((${#packages[@]} > 0)); then
    cargo fmt "${packages[@]}"
    # As in test.sh, the added package fixes the features.
    cargo clippy --locked -p stormproof-features "${packages[@]}" --tests -- -D warnings
fi
exec tests/scripts/test.sh "$target" "${!tested[*]}"
