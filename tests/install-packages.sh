#!/usr/bin/env bash
# Installs `stormproof` from the .crate files of `make package`, without a registry that has them.
# Usage: [CRATE=stormproof] tests/install-packages.sh PACKAGES SOURCES [FLAG...]
# Unpacks the folder PACKAGES into the new folder SOURCES, and passes the flags to `cargo install`.
# For the simulator alone, set CRATE and pass `--features cli --profile cli`.
set -euo pipefail

packages=${1:?name the folder with the .crate files}
mkdir "${2:?name a new folder for the sources}"
sources=$(cd "$2" && pwd)
shift 2

config=$sources/config.toml
# Packages do not carry the workspace's profile. `explain` needs the line tables, and sweeps the overflow checks.
printf '[profile.release]\ndebug = "line-tables-only"\noverflow-checks = true\n\n' >"$config"
[ "${CRATE:-}" != stormproof ] || sed -n '/^\[profile\.cli/,/^$/p' "$(dirname "$0")/../Cargo.toml" >>"$config"
echo '[patch.crates-io]' >>"$config"
for package in "$packages"/stormproof-*.crate; do
    tar -xzmf "$package" -C "$sources"
    folder=$(basename "$package" .crate)
    case $folder in
        "${CRATE:-stormproof-scenarios}"-[0-9]*) program=$sources/$folder ;;
        *) echo "${folder%-*}.path = '$sources/$folder'" >>"$config" ;;
    esac
done

# Points the lock file at the unpacked crates, and keeps all other versions.
cargo update --quiet --workspace --config "$config" --manifest-path "${program:?the program is not packaged}/Cargo.toml"
cargo install --locked --config "$config" --path "$program" "$@"
