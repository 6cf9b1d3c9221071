# Runs .ci/run, which every change must pass.
name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    # A skipped test fails in CI, so the job runs as root on Debian, where .ci/run installs the tools that tests need.
    container:
      image: rust:1-bookworm
      # Tests mount a tmpfs to fill a disk, trace their children, and leave orphans that an init process must reap.
      options: --privileged --init --shm-size 2g
      volumes:
        - /usr/local/lib/android:/unused/android
        - /usr/share/dotnet:/unused/dotnet
    steps:
      # GitHub promises only 14 GB, and the tests, the lints and the separate workspaces each have their own build.
      - name: free disk space
        run: find /unused -mindepth 2 -delete
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/setup-node@v6
        with: { node-version: 26 }
      - name: prepare git and Rust
        run: |
          # The checkout's folder belongs to the runner's user, not to root.
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
          rustup toolchain install --no-self-update
      - uses: Swatinem/rust-cache@v2
        with:
          save-if: ${{ github.event_name == 'push' }}
      - run: .ci/run
