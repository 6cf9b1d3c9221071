# Sweeps scenarios on several machines and keeps what they found. Call it from a workflow of your own:
#
#   jobs:
#     sweep:
#       uses: ./.github/workflows/sweep.yml
#       with: { paths: scenarios/fast scenarios/regress, time: 20m, shards: "[1, 2, 3, 4]", of: 4 }
name: sweep

on:
  workflow_call:
    inputs:
      paths:
        description: Scenario files and folders, with blanks between them.
        type: string
        default: scenarios/fast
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
      - run: cargo build --release --locked
      - name: sweep
        env:
          PATHS: ${{ inputs.paths }}
          SHARD: ${{ matrix.shard }}/${{ inputs.of }}
          TIME: ${{ inputs.time }}
        run: |
          # PATHS is split into its words on purpose.
          target/release/stormproof sweep $PATHS --time "$TIME" --shard "$SHARD" \
            --out results --save-regressions=results/regress --junit results/junit.xml --github
      - uses: actions/upload-artifact@v6
        if: always()
        with:
          name: sweep-${{ matrix.shard }}
          path: results
