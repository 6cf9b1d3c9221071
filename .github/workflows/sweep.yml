# Sweeps scenarios on several machines and keeps what they found. Call it from a workflow of your own:
#
#   jobs:
#     sweep:
#       uses: OWNER/stormproof/.github/workflows/sweep.yml@TAG
#       with: { time: 20m, shards: "[1, 2, 3, 4]", of: 4 }
#
# You can also copy this file into your project, and call it as ./.github/workflows/sweep.yml.
name: sweep

on:
  workflow_call:
    inputs:
      paths:
        description: Scenario files and folders, separated by spaces. By default scenarios/fast if it exists, or else scenarios.
        type: string
        default: ""
      program:
        description: The binary that runs scenarios. By default the one named stormproof, or the only one that Cargo builds.
        type: string
        default: ""
      time:
        description: How long each machine sweeps.
        type: string
        default: 10m
      shards:
        description: The numbers from 1 to `of`, as a JSON list.
        type: string
        default: "[1, 2]"
      of:
        description: How many machines share the seeds.
        type: number
        default: 2

permissions:
  contents: read

jobs:
  sweep:
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        shard: ${{ fromJSON(inputs.shards) }}
    steps:
      - uses: actions/checkout@v5
      - id: rust
        name: identify the compiler
        run: echo "version=$(rustc --version | cut -d ' ' -f 2)" >>"$GITHUB_OUTPUT"
      - id: cache
        uses: actions/cache/restore@v5
        with:
          path: &build-folders |
            ~/.cargo/git
            ~/.cargo/registry
            target/release
          key: stormproof-build-${{ inputs.program }}-${{ steps.rust.outputs.version }}-${{ hashFiles('Cargo.lock', 'Cargo.toml') }}
      - name: build
        env:
          PROGRAM: ${{ inputs.program }}
        run: |
          set -- --release --message-format json-render-diagnostics
          test ! -f Cargo.lock || set -- "$@" --locked
          test -z "$PROGRAM" || set -- "$@" --workspace --bin "$PROGRAM"
          cargo build "$@" >"$RUNNER_TEMP/build.json"
          # The path is relative, because reports repeat it in their replay commands.
          jq --raw-output --slurp --arg here "$PWD/" '
            map(.executable // empty)
            | (.[] | select(endswith("/stormproof"))) // (select(length == 1) | .[0])
              // error("Cargo built \(length) binaries: name the one that runs scenarios in the input program")
            | "SIMULATOR=\(ltrimstr($here))"' "$RUNNER_TEMP/build.json" >>"$GITHUB_ENV"
      # Saving at the end of the job would leave a failing sweep without a cache.
      - if: steps.cache.outputs.cache-hit != 'true'
        uses: actions/cache/save@v5
        with:
          path: *build-folders
          key: ${{ steps.cache.outputs.cache-primary-key }}
      - name: sweep
        env:
          PATHS: ${{ inputs.paths || (hashFiles('scenarios/fast/*.toml') && 'scenarios/fast') || 'scenarios' }}
          SHARD: ${{ matrix.shard }}/${{ inputs.of }}
          TIME: ${{ inputs.time }}
        run: |
          # shellcheck disable=SC2086 # PATHS is a list, and may have wildcards.
          "$SIMULATOR" sweep $PATHS --time "$TIME" --shard "$SHARD" \
            --out results --save-regressions=results/regress --junit results/junit.xml --github
      - uses: actions/upload-artifact@v6
        if: always()
        with:
          name: sweep-${{ matrix.shard }}
          path: results
          overwrite: true
