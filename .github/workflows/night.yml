# Sweeps new seeds and keeps one issue per cause; on a pull request, replays the open issues and sweeps what the change
# touches. Call it from a workflow of your own, as the book's chapter "From a nightly failure to a fix" shows.
name: night

on:
  workflow_call:
    inputs:
      time:
        description: How long to sweep.
        type: string
        default: 1h

defaults:
  run:
    shell: bash

jobs:
  sweep:
    runs-on: ubuntu-latest
    permissions: { contents: read, issues: read }
    steps:
      - uses: actions/checkout@v5
      - name: build
        run: |
          mkdir -p results/new
          cargo build --release --locked 2>&1 | tee build.log || { mv build.log results; exit 1; }
      - name: replay the open issues
        env:
          GITHUB_TOKEN: ${{ github.token }}
        run: |
          cargo run --locked -p stormproof-triage -- fetch open --github "$GITHUB_REPOSITORY"
          # They are known to fail. The job's summary says which ones pass now.
          if compgen -G 'open/*.toml'; then
            mkdir results/open && cp -r open results/open/scenarios
            target/release/stormproof sweep open --out results/open --shrink-time 0 --github || true
          fi
      - if: github.event_name == 'pull_request'
        name: sweep the change
        run: |
          git fetch --depth 1 origin "$GITHUB_BASE_REF"
          mapfile -t changed < <(git diff --name-only FETCH_HEAD HEAD)
          target/release/stormproof sweep scenarios/fast scenarios/regress --time 1m --out results/new --github \
            --changed "${changed[@]}"
      - if: github.event_name != 'pull_request'
        uses: actions/cache/restore@v5
        with: { path: results/new/nights.jsonl, key: "nights-${{ github.run_id }}", restore-keys: nights- }
      - if: github.event_name != 'pull_request'
        name: sweep
        env:
          TIME: ${{ inputs.time }}
        run: |
          first=$((GITHUB_RUN_NUMBER * 1000000000))
          target/release/stormproof sweep scenarios/fast --seeds "$first..$((first + 1000000000))" --time "$TIME" \
            --out results/new --github
      - if: always() && github.event_name != 'pull_request'
        uses: actions/cache/save@v5
        with: { path: results/new/nights.jsonl, key: "nights-${{ github.run_id }}" }
      - if: always()
        uses: actions/upload-artifact@v6
        with: { name: results, path: results, overwrite: true }

  # On another machine, so that it also reports a sweep whose machine has died.
  triage:
    needs: sweep
    if: always() && github.event_name != 'pull_request'
    runs-on: ubuntu-latest
    concurrency: triage
    permissions: { actions: read, contents: read, issues: write }
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v7
        continue-on-error: true
        with: { name: results, path: results }
      - env:
          GITHUB_TOKEN: ${{ github.token }}
        run: |
          job="$GITHUB_REPOSITORY/actions/runs/$GITHUB_RUN_ID"
          set -- results/new --night "$(gh api "repos/$job" --jq .created_at)" --link "$GITHUB_SERVER_URL/$job"
          test ! -d results/open || set -- "$@" results/open
          test ! -f results/build.log || set -- "$@" --broken-build results/build.log
          for pause in 0 60 300; do
            sleep "$pause"
            cargo run --locked -p stormproof-triage -- file "$@" --github "$GITHUB_REPOSITORY" && exit
          done
          exit 1
