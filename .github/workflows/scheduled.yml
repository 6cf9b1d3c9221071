# Runs the checks that take too long for every change, each night. night.yml and sweep.yml are for other projects.
name: scheduled

on:
  schedule: [{ cron: "17 1 * * *" }]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-latest
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        target: [sweep, hosted, programs, fuzz, madsim, loom, lint-side, side-tests, interop/engines, interop/etcd, interop/atproto, interop/outbound, interop/queue, interop/runbook]
    # As in ci.yml: the checks install Debian's packages, mount a tmpfs, and trace their children.
    container:
      image: rust:1-bookworm
      options: --privileged --init --shm-size 2g
      volumes:
        - /usr/local/lib/android:/unused/android
        - /usr/share/dotnet:/unused/dotnet
    steps:
      - name: free disk space
        run: find /unused -mindepth 2 -delete
      - uses: actions/checkout@v5
        # `make procedures`, a part of `interop/runbook`, builds the last release.
        with: { persist-credentials: false, fetch-depth: 0 }
      - name: prepare git, Rust and the tools
        run: |
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
          rustup toolchain install --no-self-update
          make tools
      - if: matrix.target == 'fuzz'
        run: cargo install --locked cargo-fuzz
      - if: matrix.target == 'programs' || startsWith(matrix.target, 'interop/')
        uses: mamba-org/setup-micromamba@v2
      - if: matrix.target == 'programs' || startsWith(matrix.target, 'interop/')
        uses: actions/setup-node@v6
        with: { node-version: 26 }
      - if: matrix.target == 'programs' || matrix.target == 'hosted'
        run: apt-get update && apt-get install -y --no-install-recommends postgresql-15 ruby-sidekiq puma
      - if: matrix.target == 'programs'
        run: apt-get install -y --no-install-recommends mmdebstrap podman musl-tools busybox-static debian-archive-keyring
      - if: matrix.target == 'interop/runbook'
        run: apt-get update && apt-get install -y --no-install-recommends prometheus
      # Each night sweeps new seeds. Those of hosted programs stay the same, because the checks expect known bugs in them.
      - name: make ${{ matrix.target }}
        env:
          TARGET_NAME: ${{ matrix.target }}
        run: |
          first=$((GITHUB_RUN_NUMBER * 10000))
          make "$TARGET_NAME" SEEDS="$first..$((first + 10000))" HOSTED_SEEDS=0..200
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: check-${{ strategy.job-index }}
          path: |
            target/sweep
            tests/fuzz/artifacts
          if-no-files-found: ignore
