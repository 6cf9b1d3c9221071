# For a tag such as v1.2.3, publishes two downloads: the simulator alone, and the whole program.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    # A program needs the glibc that it was built with, or a later one. This image has 2.36, older than the runner's.
    container: rust:1-bookworm
    strategy:
      matrix:
        include:
          - { name: stormproof-simulator, crate: sim, features: cli, profile: cli }
          - { name: stormproof, crate: scenarios, features: default, profile: release }
    env:
      CRATE: ${{ matrix.crate }}
      FEATURES: ${{ matrix.features }}
      PROFILE: ${{ matrix.profile }}
      NAME: ${{ matrix.name }}-${{ github.ref_name }}-x86_64-linux
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - name: install Rust
        run: rustup toolchain install --no-self-update
      - name: compare the tag with the version
        run: |
          package=$(cargo pkgid --manifest-path "$CRATE/Cargo.toml")
          version=${package##*[#@]}
          if [[ $GITHUB_REF_NAME != "v$version" ]]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but Cargo.toml has the version $version."
            exit 1
          fi
      - name: build
        run: cargo install --locked --path "$CRATE" --features "$FEATURES" --profile "$PROFILE" --root "$RUNNER_TEMP/installed"
      - name: collect the licences
        run: |
          licences=$RUNNER_TEMP/$NAME/third-party
          mkdir -p "$licences"
          cp LICENSE LICENSE-APACHE LICENSE-MIT "$RUNNER_TEMP/$NAME"
          cargo tree --locked --manifest-path "$CRATE/Cargo.toml" --features "$FEATURES" --edges normal,no-proc-macro \
            --prefix none --format '{p} {l} {r}' | sed '/^stormproof/d; s/ (\*)$//' | sort -u >"$licences/crates.txt"
          while read -r crate version _; do
            sources=("${CARGO_HOME:-$HOME/.cargo}"/registry/src/*/"$crate-${version#v}")
            cd "${sources[0]}/.."
            find "$crate-${version#v}" -type f \
              \( -iname 'licen[cs]e*' -o -iname 'copying*' -o -iname 'copyright*' -o -iname 'notice*' \) \
              -exec cp --parents --target-directory "$licences" {} +
          done <"$licences/crates.txt"
      - name: pack
        run: |
          # The program is not stripped, because `explain` reads its line tables.
          cp "$RUNNER_TEMP/installed/bin/stormproof" README.md CHANGELOG.md "$RUNNER_TEMP/$NAME"
          mkdir -p out/downloads
          cd out/downloads
          tar --create --gzip --owner 0 --group 0 --file "$NAME.tar.gz" --directory "$RUNNER_TEMP" "$NAME"
          sha256sum "$NAME.tar.gz" >"$NAME.tar.gz.sha256"
      - uses: actions/upload-artifact@v6
        with: { name: "${{ matrix.name }}", path: out/downloads, if-no-files-found: error, overwrite: true }

  # Like a user's machine, this one has neither the sources nor the build.
  test:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/download-artifact@v7
        with: { merge-multiple: true }
      - name: unpack and run both programs
        run: |
          sha256sum --check ./*.sha256
          cat >lost.toml <<'END'
          title    = "an acknowledged write is lost"
          nodes    = { server = 1 }
          workload = [{ name = "client" }]
          limits   = { requests = 1, safety = "1s" }
          expect   = { oracles = ["durability"] }

          [program.server]
          path = "/bin/sleep"
          args = ["1000"]

          [program.client]
          path = "/bin/sh"
          args = ["-c", """
          echo '{"kind": "log.acked", "log": "list", "index": 0, "digest": "a"}' >/dev/facts
          echo '{"kind": "log.read", "log": "list", "from": 0, "digests": ["b"]}' >/dev/facts
          """]
          END
          sed 's/"b"/"a"/' lost.toml >kept.toml
          for name in stormproof-simulator stormproof; do
            folder=$name-$GITHUB_REF_NAME-x86_64-linux
            tar --extract --file "$folder.tar.gz"
            program=$folder/stormproof
            "$program" --version | grep -F "stormproof ${GITHUB_REF_NAME#v}"
            "$program" sweep kept.toml --seeds 0..5
            "$program" shrink lost.toml --seed 0 --effort 0 --out "$folder/minimal.toml"
            status=0
            "$program" explain "$folder/minimal.toml" --out "$folder/report.html" || status=$?
            test "$status" = 1
            test -s "$folder/report.html"
            "$program" new "$folder/counter"
            test -f "$folder/counter/stormproof/sim/Cargo.toml"
          done
          # The last program is the whole one, which also has the shipped systems.
          "$program" examples examples
          "$program" run examples/scenarios/fast/outbound_one.toml --seed 0

  publish:
    needs: test
    runs-on: ubuntu-latest
    permissions: { contents: write }
    steps:
      - uses: actions/download-artifact@v7
        with: { merge-multiple: true }
      - name: publish
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
        run: |
          # The release exists already if the tag was made on GitHub's release page.
          if gh release view "$GITHUB_REF_NAME" >/dev/null 2>&1; then
            gh release upload "$GITHUB_REF_NAME" --clobber ./*.tar.gz ./*.sha256
          else
            gh release create "$GITHUB_REF_NAME" --verify-tag --title "Stormproof ${GITHUB_REF_NAME#v}" \
              --notes "For Linux on x86-64 with glibc 2.36 or later. CHANGELOG.md in each archive lists the changes." \
              ./*.tar.gz ./*.sha256
          fi
