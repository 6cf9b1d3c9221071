#!/usr/bin/env bash
# `make quick`: formats, lints and tests the named crates, or else those that changed.
# Usage, from the top of the checkout: [SINCE=COMMIT] quick.sh [NAME_OR_FOLDER]...
set -euo pipefail

fail() {
    echo "make quick: $*" >&2
    exit 2
}

# Each crate gets the features that it has in `make test`. Without them, Cargo would silently leave tests out.
declare -A package_in features_of selected=()
members=$(cargo tree --workspace --locked --depth 0 --format '{f}|{p}')
top=$(pwd -P)
while IFS='|' read -r features package; do
    [[ -n $package ]] || continue
    folder=${package#*"($top/"}
    package_in[${folder%)}]=${package%% *}
    features_of[${package%% *}]=${features//,/ }
done <<<"$members"

select_named() {
    local package
    for package in "$1" "stormproof-$1" "${package_in[${1%/}]:-$1}"; do
        if [[ -v features_of[$package] ]]; then
            selected[$package]=1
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
        folder=$(dirname -- "$file")
        until [[ -f $folder/Cargo.toml ]]; do folder=$(dirname -- "$folder"); done
        if [[ -n ${package_in[$folder]:-} ]]; then
            selected[${package_in[$folder]}]=1
        else
            echo "Not checked, because it is in no crate of the main workspace: $file"
        fi
    done < <(git diff -z --name-only --no-renames "$since" -- && git ls-files -z --others --exclude-standard)
}

for name in "$@"; do select_named "$name"; done
(($# > 0)) || select_changed
if ((${#selected[@]} == 0)); then
    echo "No crate has changed. To name some: make quick CRATES='edge kernel'"
    exit 0
fi

packages=() flags=(--locked)
for package in "${!selected[@]}"; do
    packages+=(-p "$package")
    # Each further edit then compiles only the modules that it touches.
    flags+=(--config "profile.dev.package.$package.codegen-units=256" --config "profile.dev.package.$package.incremental=true")
    for feature in ${features_of[$package]}; do flags+=(--features "$package/$feature"); done
done
echo "Checking ${!selected[*]}"
cargo fmt "${packages[@]}"
cargo clippy "${packages[@]}" "${flags[@]}" --all-targets -- -D warnings
cargo test "${packages[@]}" "${flags[@]}" -- --quiet
