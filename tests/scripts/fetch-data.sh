#!/usr/bin/env bash
# Fetches the public test data that is missing, into STORMPROOF_SHARED or else ../shared. CONTRIBUTING.md has its licences.
set -euo pipefail
cd "$(dirname "$0")/../.."
shared=${STORMPROOF_SHARED:-../shared}
work=
trap 'rm -rf "$work"' EXIT

# Usage: fetch FOLDER REPOSITORY COMMIT COMMAND...
# The command runs in a clone without files, and fills ../data. The folder appears only when it is complete.
fetch() {
    local folder=$shared/$1
    [[ ! -e $folder ]] || return 0
    echo "Fetching $folder from github.com/$2"
    mkdir -p "$(dirname "$folder")"
    work=$(mktemp -d "$folder.XXXXXX")
    git clone --quiet --filter=blob:none --no-checkout "https://github.com/$2" "$work/clone"
    mkdir "$work/data"
    (
        cd "$work/clone"
        git update-ref --no-deref HEAD "$3"
        "${@:4}"
    )
    mv "$work/data" "$folder"
    rm -rf "$work"
}

# Usage: contents FOLDER [SUBFOLDER_OF_THE_DATA]
contents() {
    git checkout --quiet HEAD -- "$1"
    mkdir -p "../data/${2:-}"
    cp -R "$1"/* "../data/${2:-}"
}

indigo() {
    git checkout --quiet HEAD -- 'atproto/identity/testdata/did_*.json' 'atproto/repo/testdata/firehose_commit_*.json' '*/divy.repo' '*.car'
    find . -name .git -prune -o -type f -exec cp {} ../data \;
    contents cmd/relay/testing/testdata relay-scenarios
}

connectome() {
    {
        echo pre,post,weight
        git show HEAD:data/processed-elife/unmatched_full_edgelist.csv | sed 's/\.0$//' | LC_ALL=C sort -t , -k 1,1n -k 2,2n
    } >../data/drosophila_larva_winding2023_edges.csv
}

fetch atproto-interop bluesky-social/atproto-interop-tests 056e5741 contents .
fetch atproto-data/jetstream-corpus bluesky-social/jetstream 9a30defd contents internal/corpus/testdata
fetch atproto-data/indigo bluesky-social/indigo 4b983a7e indigo
fetch atproto-data/plc-audit-log did-method-plc/did-method-plc cc1bd183 contents interop_tests
fetch atproto-data/repo-stream at-microcosm/repo-stream 4f4e8566 contents car-samples
fetch connectome neurodata/bilateral-connectome 2f56a811 connectome
