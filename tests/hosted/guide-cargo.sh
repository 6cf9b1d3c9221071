#!/usr/bin/env bash
# Stands in for `cargo build`, `run` and `test` while tests follow the guide. It compiles only the project in the current
# folder, and links it to libraries that are already built; Cargo would take minutes to build them for each project.
# It ignores the dependencies in Cargo.toml, so `make new` builds the templates with Cargo itself.
# GUIDE_LIBRARIES has the paths of the rlibs, one on each line.
set -euo pipefail
package=example
[[ ! -f Cargo.toml ]] || package=$(sed -n 's/^name = "\(.*\)"/\1/p' Cargo.toml)
export CARGO_MANIFEST_DIR=$PWD CARGO_PKG_NAME=$package
out=target/debug/build/guide/0/out
mkdir -p $out
flags=(--edition 2024 -C debuginfo=line-tables-only --cfg 'feature="planted"' -L "$out")
while read -r library; do
    name=${library##*/lib}
    flags+=(--extern "${name%-*}=$library")
    built=${library%/*/*/out/*}
done <<<"$GUIDE_LIBRARIES"
# Cargo gives each of their dependencies a folder of its own.
for folder in "$built"/*/*/out; do flags+=(-L "dependency=$folder"); done

# Usage: compile OUTPUT SOURCE [FLAG]...
compile() {
    [[ -f $1 && -z $(find . -name '*.rs' -newer "$1") ]] || rustc "${flags[@]}" -o "$@"
}

# Usage: library NAME SOURCE
library() {
    [[ -f $2 ]] || return 0
    compile "$out/lib$1.rlib" "$2" --crate-type lib --crate-name "$1"
    flags+=(--extern "$1=$out/lib$1.rlib")
}

# Usage: run_tests NAME SOURCE
run_tests() {
    compile "$out/$1" "$2" --test
    "$out/$1"
}

library service service/src/lib.rs
library "${package//-/_}" src/lib.rs
case $* in
    build) for source in src/bin/*.rs; do compile "target/debug/$(basename "$source" .rs)" "$source"; done ;;
    "run -- "*)
        compile "target/debug/$package" src/main.rs
        exec "target/debug/$package" "${@:3}"
        ;;
    test) run_tests storm tests/storm.rs ;;
    "test --lib") run_tests lib src/lib.rs ;;
    "test --test "*) run_tests "$3" "tests/$3.rs" ;;
    *)
        echo "$0 does not know: cargo $*" >&2
        exit 99
        ;;
esac
