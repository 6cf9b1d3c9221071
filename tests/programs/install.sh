#!/usr/bin/env bash
# Unpacks the programs of the examples into target/programs. It needs no root, and starts no service.
# Usage: install.sh NAME-VERSION...; in place of a version, `bookworm`, `trixie` or `forky` names a release of Debian.
set -euo pipefail
root=$(realpath -m "$(dirname "$0")/../../target/programs")
mkdir -p "$root"

fail() {
    echo "$0: $*" >&2
    exit 1
}

# Usage: from_debian PACKAGE RELEASE FOLDER. Only for programs that need no library but glibc.
from_debian() {
    local state=$root/apt-$2 unpacked=$3.unpacked keys=/usr/share/keyrings/debian-archive-keyring.gpg
    local apt=(apt-get -qq -o "Dir::Etc::SourceList=$state/sources.list" -o Dir::Etc::SourceParts=-
        -o "Dir::State::Lists=$state" -o "Dir::Cache=$state" -o "APT::Sandbox::User=$(id -un)")
    [[ -e $keys ]] || fail "$1 comes from Debian: install the packages apt and debian-archive-keyring"
    rm -rf "$unpacked" "$3"
    mkdir -p "$unpacked" "$state/partial"
    echo "deb [signed-by=$keys] http://deb.debian.org/debian $2 main" >"$state/sources.list"
    "${apt[@]}" --no-list-cleanup update
    (cd "$unpacked" && "${apt[@]}" download "$1" && dpkg-deb --extract ./*.deb .)
    mv "$unpacked/usr" "$3"
    rm -rf "$unpacked"
}

# Usage: from_conda PACKAGE VERSION FOLDER
from_conda() {
    command -v micromamba >/dev/null || fail "$1 $2 comes from conda-forge: install micromamba (https://mamba.readthedocs.io)"
    rm -rf "$3"
    micromamba create --yes --quiet --prefix "$3" --override-channels --channel conda-forge "$1==$2"
}

for program in "$@"; do
    folder=$root/$program
    [[ ! -e $folder/installed ]] || continue
    case $program in
        *-bookworm | *-trixie | *-forky) from_debian "${program%-*}-server" "${program##*-}" "$folder" ;;
        redis-*) from_conda redis-server "${program##*-}" "$folder" ;;
        *) from_conda "${program%-*}" "${program##*-}" "$folder" ;;
    esac
    touch "$folder/installed"
done
