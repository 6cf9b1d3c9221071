name: test
on:
  push:
  pull_request:
  schedule:
    - cron: "0 2 * * *"
jobs:
  test:
    runs-on: ubuntu-latest
    env:
      # Every night, half an hour of new seeds for each scenario.
      STORMPROOF_TIME: ${{ github.event_name == 'schedule' && '30m' || '' }}
    steps:
      - uses: actions/checkout@v5
      - run: rustup update stable && rustup default stable
      - if: github.event_name == 'schedule'
        name: choose seeds that no earlier night has run
        run: echo "STORMPROOF_SEEDS=${GITHUB_RUN_NUMBER}000000000..$((GITHUB_RUN_NUMBER + 1))000000000" >>"$GITHUB_ENV"
      - run: cargo clippy
      - run: cargo test
      - uses: actions/upload-artifact@v6
        if: failure()
        with:
          name: failures
          path: target/stormproof
