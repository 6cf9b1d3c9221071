# Sweeps new seeds and keeps one issue per cause; on a pull request, replays the open issues and sweeps what the change
# touches. Call it from a workflow of your own:
#
#   on:
#     pull_request:
#     schedule: [{ cron: "0 2 * * *" }]
#   jobs:
#     night:
#       uses: OWNER/stormproof/.github/workflows/night.yml@TAG
#       permissions: { actions: read, contents: read, issues: write }
#
# A copy of this file in your project also needs the inputs `triage-git` and `triage-rev`.
name: night

on:
  workflow_call:
    inputs:
      time:
        description: How long to sweep.
        type: string
        default: 1h
      paths:
        description: Scenario files and folders, separated by spaces. By default scenarios/fast if it exists, or else scenarios.
        type: string
        default: ""
      program:
        description: The binary that runs scenarios. By default the one named stormproof, or the only one that Cargo builds.
        type: string
        default: ""
      triage-git:
        description: The git URL from which stormproof-triage is installed. By default the repository of this file.
        type: string
        default: ""
      triage-rev:
        description: The tag or commit in that repository. By default the commit of this file.
        type: string
        default: ""

defaults:
  run:
    shell: bash

jobs:
  sweep:
    runs-on: ubuntu-latest
    permissions: { contents: read, issues: read }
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
          mkdir -p results/new
          { cargo build "$@" >"$RUNNER_TEMP/build.json"; } 2>&1 | tee build.log || { mv build.log results; exit 1; }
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
      - &cache-triage
        id: triage
        uses: actions/cache@v5
        with:
          path: ${{ runner.temp }}/triage
          key: stormproof-triage-${{ inputs.triage-git }}-${{ inputs.triage-rev || job.workflow_sha }}-${{ hashFiles('sim/triage/**') }}
      - &install-triage
        if: steps.triage.outputs.cache-hit != 'true'
        name: install stormproof-triage
        env:
          # The context `github` describes the caller, and `job` this file.
          OWN_REPOSITORY: ${{ job.workflow_repository }}
          REV: ${{ inputs.triage-rev || job.workflow_sha }}
          URL: ${{ inputs.triage-git }}
        run: |
          if [[ -z $URL && -d sim/triage ]]; then
            set -- --path sim/triage
          elif [[ -z $URL && $OWN_REPOSITORY == "$GITHUB_REPOSITORY" ]]; then
            echo "::error::A copy of night.yml needs the inputs triage-git and triage-rev: Stormproof's git URL, and a tag."
            exit 1
          else
            set -- --git "${URL:-$GITHUB_SERVER_URL/$OWN_REPOSITORY}" --rev "$REV" stormproof-triage
          fi
          cargo install --locked --debug --root "$RUNNER_TEMP/triage" "$@"
      - name: replay the open issues
        env:
          GITHUB_TOKEN: ${{ github.token }}
        run: |
          "$RUNNER_TEMP/triage/bin/stormproof-triage" fetch open --github "$GITHUB_REPOSITORY"
          # They are known to fail. The job's summary says which ones pass now.
          if compgen -G 'open/*.toml'; then
            mkdir results/open && cp -R open results/open/scenarios
            "$SIMULATOR" sweep open --out results/open --shrink-time 0 --github || true
          fi
      - if: github.event_name == 'pull_request'
        name: sweep the change
        env:
          PATHS: &paths ${{ inputs.paths || (hashFiles('scenarios/fast/*.toml') && 'scenarios/fast') || 'scenarios' }}
        run: |
          # shellcheck disable=SC2086 # PATHS is a list, and may have wildcards.
          set -- $PATHS
          if [[ " $* " != *" scenarios/regress"[/\ ]* ]] && compgen -G 'scenarios/regress/*.toml' >/dev/null; then
            set -- "$@" scenarios/regress
          fi
          # With --changed, every regression runs, and a scenario that the minute does not reach is skipped.
          # Naming files needs what `sweep --learn` or `cover --learn` wrote. Without that, all scenarios share the minute.
          for path in "$@"; do
            test -d "$path" || path=$(dirname "$path")
            if [[ -f $path/reach.txt || -f $path/ran.txt ]]; then
              git fetch --depth 1 origin "$GITHUB_BASE_REF"
              mapfile -d '' changed < <(git diff -z --name-only FETCH_HEAD HEAD)
              set -- "$@" "${changed[@]/#/--changed=}"
              break
            fi
          done
          "$SIMULATOR" sweep "$@" --changed --time 1m --out results/new --github
      - if: github.event_name != 'pull_request'
        uses: actions/cache/restore@v5
        with: { path: results/new/nights.jsonl, key: "nights-${{ github.run_id }}", restore-keys: nights- }
      - if: github.event_name != 'pull_request'
        name: sweep
        env:
          PATHS: *paths
          TIME: ${{ inputs.time }}
        run: |
          first=$((GITHUB_RUN_NUMBER * 1000000000))
          # shellcheck disable=SC2086 # PATHS is a list, and may have wildcards.
          "$SIMULATOR" sweep $PATHS --seeds "$first..$((first + 1000000000))" --time "$TIME" \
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
      - *cache-triage
      - *install-triage
      - uses: actions/download-artifact@v7
        continue-on-error: true
        with: { name: results, path: results }
      - name: update the issues
        env:
          GITHUB_TOKEN: ${{ github.token }}
        run: |
          job="$GITHUB_REPOSITORY/actions/runs/$GITHUB_RUN_ID"
          set -- results/new --night "$(gh api "repos/$job" --jq .created_at)" --link "$GITHUB_SERVER_URL/$job"
          test ! -d results/open || set -- "$@" results/open
          test ! -f results/build.log || set -- "$@" --broken-build results/build.log
          for pause in 0 60 300; do
            sleep "$pause"
            "$RUNNER_TEMP/triage/bin/stormproof-triage" file "$@" --github "$GITHUB_REPOSITORY" && exit
          done
          exit 1
