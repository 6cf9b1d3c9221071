# `make` lists these targets, and `make help ALL=1` all. Those that need more than Rust say so.
COMMON := help run test test-all quick fmt lint tools fingerprints doc book sweep hosted chaos bench
# Long sweeps and benchmarks repay the longer build.
export CARGO_PROFILE_RELEASE_OPT_LEVEL ?= 3
STORMPROOF := cargo run --quiet --release --locked --
# The same commands for the book's example.
BANK := cargo run --quiet --locked --profile first -p stormproof-bank --
TWICE := book/bank/scenarios/booked_twice.toml
SEEDS := 0..10000
HOSTED_SEEDS := 0..1000
MUTANTS := 30
# Only the command line sets these: some systems have such variables in the environment.
NAME :=
PROGRAM :=
PARTS := framework systems
SAMPLE := 0
COVER_SEEDS := 0..16
# The program without real networking, which builds sooner.
SIMULATED := -p stormproof-scenarios --no-default-features --features planted
SIMULATOR := cargo run --quiet --locked $(SIMULATED) --
# With the program's features, the crate `tests` shares its release build.
RELEASE_TESTS := --release --locked -p stormproof-tests --features scenarios/default
DECODERS := $(basename $(notdir $(wildcard tests/fuzz/fuzz_targets/*.rs)))
KILLS := 5000
OUTAGES := 10
LOG_KILLS := 300
# The records that an offline edge takes in `kills`.
EDGE_RECORDS := 1000000
# The framework, the program, and all crates between them.
PUBLISHED = $(shell sed -n 's/^name = "\(stormproof.*\)"/-p \1/p' $(wildcard $(addsuffix /Cargo.toml,sim sim/* sim/*/* actors actors/* actors/*/* scenarios)))
# Where a measurement of the network and the protocol should not depend on how long the disk takes.
MEMORY := $(or $(wildcard /dev/shm),$(TMPDIR),/tmp)
TARGET := $(or $(CARGO_TARGET_DIR),target)
# The release from which `make procedures` upgrades, and the runs that it selects, such as `bookies/load`.
RELEASE := 0e3ccdcd
RELEASED := $(abspath $(TARGET))/released/$(RELEASE)
RELEASED_PROGRAM := $(RELEASED)/target/debug/stormproof
PROCEDURES := idle load
LINTERS := $(TARGET)/linters
# The workspaces in tests/ that are apart from the main one.
SIDE := fuzz guests hosted madsim outside bench/peers
SIDE_CARGO := env -u RUSTFLAGS -u MAKEFLAGS -u MFLAGS cargo
# Their lints and unit tests need no optimisation, and share a folder.
SIDE_FLAGS := --locked --target-dir $(abspath $(TARGET))/side --config profile.dev.opt-level=0 --config profile.dev.debug=false
SIDE_LINTS := -D warnings $(addprefix -D clippy::,dbg_macro todo too_many_lines unimplemented)
HAS_PROTOC = "$${PROTOC:-protoc}" -o /dev/null google/protobuf/descriptor.proto 2>/dev/null

##@ Getting started

help: ## Lists the common targets; `make help ALL=1` lists all.
	@awk -F ':.*## ' -v all='$(ALL)' '/^##@ / && all { printf "%s%s\n", gap, substr($$0, 5); gap = "\n" } \
		/^[a-z\/-]+:.*## / && (all || index(" $(COMMON) ", " " $$1 " ")) { sub(/.*\//, "", $$1); printf "  %-15s %s\n", $$1, $$2 }' \
		$(MAKEFILE_LIST)

run: ## Finds a planted bug in a small bank, then shrinks, explains and replays it.
	@echo 'Building a small bank with a planted bug. The first build takes a minute or two.'
	@mkdir -p $(TARGET)/demo
	@$(BANK) check $(TWICE)
	@printf '\n== 1. Find the bug: sweep\n'
	@$(BANK) sweep $(TWICE)
	@printf '\n== 2. Make the failing run small: shrink\n'
	@$(BANK) shrink $(TWICE) --effort 2 --out $(TARGET)/demo/minimal.toml
	@printf '\n== 3. Find its cause: explain\n'
	@$(BANK) explain $(TARGET)/demo/minimal.toml --out $(TARGET)/demo/report.html; test $$? -eq 1
	@printf '\n== 4. Run it again: replay\n'
	@$(BANK) replay $(TARGET)/demo/minimal.toml; test $$? -eq 1

test: ## Builds and runs the tests of the framework, or those with ONLY in their name. PROGRAM=path runs only tests/verdicts, with that program.
	@tests/scripts/test.sh $(TARGET) $(if $(PROGRAM),tests/verdicts,framework)

test-all: ## Also tests the shipped systems and the project as a whole; PARTS=systems tests only those.
	@tests/scripts/test.sh $(TARGET) $(PARTS)

quick: ## Formats and lints the crates that changed, or CRATES='edge kernel', and runs the tests that matter for them.
	@tests/scripts/quick.sh $(TARGET) $(CRATES)

##@ Development

fmt: ## Formats the sources.
	cargo fmt --all

lint: lint-scripts lint-features lint-side ## Runs every lint; needs what `make tools` installs.

tools: ## Installs the Debian packages and fetches the public data for lints and tests.
	tests/scripts/install-tools.sh
	tests/scripts/fetch-data.sh

lint-features: ## Checks the format, and runs clippy with every feature, which includes the frozen examples, and without planted defects.
	cargo fmt --all --check
	@$(HAS_PROTOC) || { echo 'Clippy skips the optional features: protoc or its imports are missing; run `make tools`.'; test -z "$$CI"; }
	cargo clippy --workspace --exclude 'stormproof-unoptimised*' --all-targets --locked $$($(HAS_PROTOC) && echo --all-features) -- -D warnings
	cargo clippy --locked --no-default-features --features real -p stormproof-scenarios -- -D warnings

lint-side: ## Runs clippy on the separate workspaces tests/{fuzz,guests,hosted,madsim,outside,bench/peers}.
	for side in $(SIDE); do (cd tests/$$side && $(SIDE_CARGO) clippy $(SIDE_FLAGS) --workspace --all-targets --keep-going -- $(SIDE_LINTS)) || exit 1; done

side-tests: ## Runs the unit tests of the separate workspaces tests/{madsim,bench/peers}.
	for side in madsim bench/peers; do (cd tests/$$side && $(SIDE_CARGO) test $(SIDE_FLAGS) --quiet) || exit 1; done

locks: ## Updates every Cargo.lock after a change of a manifest, and keeps the locked versions.
	for folder in . $(addprefix tests/,$(SIDE)); do (cd $$folder && cargo update --workspace) || exit 1; done

lint-scripts: $(LINTERS)/installed ## Checks scripts and workflows with ruff, mypy, shellcheck, eslint and actionlint, which it installs; needs Python 3.11.
	tests/scripts/lint/scripts.sh $(LINTERS)

$(LINTERS)/installed: tests/scripts/lint/requirements.txt
	python3 -m venv --clear $(LINTERS)
	$(LINTERS)/bin/pip install --quiet --disable-pip-version-check --no-compile -r $<
	touch $@

fingerprints: ## Updates the pinned fingerprints, after a change that is meant to alter runs.
	STORMPROOF_REWRITE=1 cargo test $(RELEASE_TESTS) --test all determinism::

new: ## Creates the projects of `stormproof new` and tests each from a clean build.
	rm -rf $(TARGET)/new && mkdir -p $(TARGET)/new
	$(STORMPROOF) new $(TARGET)/new/wallets
	cp Cargo.lock $(TARGET)/new/wallets
	cd $(TARGET)/new/wallets && env -u CARGO_TARGET_DIR cargo test
	$(STORMPROOF) new $(TARGET)/new/counter --service
	cp Cargo.lock $(TARGET)/new/counter
	cd $(TARGET)/new/counter && env -u CARGO_TARGET_DIR cargo test
	$(STORMPROOF) new $(TARGET)/new/shop --async
	cp Cargo.lock $(TARGET)/new/shop
	cd $(TARGET)/new/shop && env -u CARGO_TARGET_DIR cargo test --workspace

package: ## Packages the framework and the program into target/package, and builds each package unless PACKAGE=--no-verify.
	cargo package --locked $(PACKAGE) $(PUBLISHED)

installed: ## Installs the last commit from packages and from a git URL, and tests each program without its sources; PROGRAMS=simulator tests only that one, and QUICK=1 does not optimise.
	tests/scripts/installed.sh $(TARGET)/installed $(FROM)

tuned: ## Builds target/tuned/stormproof, which sweeps faster, with profile-guided optimisation; needs `rustup component add llvm-tools`.
	tests/tuned.sh $(TARGET)

##@ Documentation

doc: ## Builds the API documentation; a warning is an error.
	RUSTDOCFLAGS="-D warnings" cargo doc --workspace --no-deps --locked

book: ## Builds the book into target/book; needs `cargo install mdbook` and Python 3.
	mdbook build book

picture: run ## Takes the guide's screenshot of a report; needs Chromium.
	chromium --headless $(if $(filter 0,$(shell id -u)),--no-sandbox) --disable-gpu --no-first-run --disable-background-networking \
		--disable-component-update --disable-sync --hide-scrollbars --window-size=1400,900 --virtual-time-budget=1500 \
		--screenshot=book/src/report.png "file://$(abspath $(TARGET))/demo/report.html"

##@ Long simulations and other checks

sweep: ## Checks planted defects, regressions and crash points, and sweeps scenarios/fast over SEEDS (0..10000).
	cargo test $(RELEASE_TESTS) --test all determinism::
	STORMPROOF_NIGHTS=1000 cargo test --locked -p stormproof-triage
	$(STORMPROOF) defects --ranges 1
	$(STORMPROOF) sweep scenarios/regress
	$(STORMPROOF) crash-points scenarios/fast/archive_seals.toml --second 4000
	$(STORMPROOF) crash-points scenarios/fast/outbound_one.toml
	$(STORMPROOF) sweep scenarios/fast --seeds $(SEEDS) --out $(TARGET)/sweep

guests: ## Sweeps five third-party protocol crates over SEEDS (0..10000), and replays the failures found in one of them.
	cd tests/guests && env -u CARGO_TARGET_DIR cargo build --locked && ./sweep.sh $(SEEDS)

hosted: ## Sweeps tokio programs, ours among them, over HOSTED_SEEDS (0..1000).
	tests/hosted/check.sh $(HOSTED_SEEDS) $(STEPS)

programs: ## Sweeps SQLite, Redis, NATS, etcd, job queues, a Compose stack and our own nodes and commands over HOSTED_SEEDS, or only CASES; PROGRAM=path skips the build; needs Python 3.11, apt and micromamba.
	$(if $(PROGRAM),,cargo build --release --locked)
	python3 -B tests/programs/check.py $(or $(PROGRAM),$(TARGET)/release/stormproof) $(HOSTED_SEEDS) $(CASES)

faults: ## Shows for each fault how often it was requested, fired and observed by a probe.
	cargo run --quiet --release --locked -p stormproof-tests --bin faults

portable: ## Runs the pinned fingerprints on a 32-bit and on a big-endian machine, under an emulator where it is installed.
	tests/portable.sh

madsim: ## Tests the network code in madsim: conformance, SEEDS (0..10000) with partitions, kills and delays, and planted defects.
	cd tests/madsim && env -u RUSTFLAGS -u CARGO_TARGET_DIR cargo build --quiet --release --locked
	target/madsim/release/stormproof-madsim conformance 0..100
	target/madsim/release/stormproof-madsim sweep $(SEEDS)
	target/madsim/release/stormproof-madsim defects 0..1000

loom: ## Model-checks the archive's shared tables with loom, and finds their planted defects.
	RUSTFLAGS="--cfg loom" CARGO_TARGET_DIR=$(TARGET)/loom cargo test --release --locked -p stormproof-archive --features planted --test loom -- --nocapture --test-threads 1

miri: ## Checks the unsafe code of the archive's mapped memory under Miri; needs nightly Rust with the component miri.
	cargo +nightly miri test --locked -p stormproof-systems --features archive-real --lib mapped

# The address sanitizer enforces the limit on allocations. Its flag is unstable, but the pinned toolchain has it.
FUZZ := RUSTC_BOOTSTRAP=1 CARGO_PROFILE_RELEASE_OPT_LEVEL=s cargo fuzz
fuzz: ## Fuzzes each decoder, or only DECODERS, for a minute; needs a C++ compiler and `cargo install cargo-fuzz`.
	cd tests && for target in $(DECODERS); do $(FUZZ) run $$target -- -malloc_limit_mb=2 -max_total_time=60 || failed="$$failed $$target"; done; \
		test -z "$$failed" || { echo "These fuzz targets failed:$$failed"; exit 1; }

##@ Fault tests on real processes

chaos: ## Runs all systems under faults for an hour, real and simulated, into target/chaos.
	cargo build --release --locked
	tests/chaos.sh $(TARGET)/release/stormproof $(TARGET)/chaos

kills: ## Kills routing nodes OUTAGES (10) times, writers of a workspace KILLS (5000) times, log nodes LOG_KILLS (300) times, and an edge with EDGE_RECORDS (1000000).
	STORMPROOF_RUN_IN=$(MEMORY) STORMPROOF_OUTAGES=$(OUTAGES) STORMPROOF_OUTAGE_MAX=1200 cargo test --quiet --locked -p stormproof-scenarios --test real service::clients -- --nocapture
	STORMPROOF_WORKSPACE_KILLS=$(KILLS) cargo test --quiet --release --locked -p stormproof-systems --features workspace-real --test kills
	STORMPROOF_LOG_KILLS=$(LOG_KILLS) cargo test --quiet --locked -p stormproof-scenarios --test real log::kills -- --nocapture
	STORMPROOF_EDGE_RECORDS=$(EDGE_RECORDS) cargo test --quiet --release --locked -p stormproof-scenarios --test real ledger:: -- --nocapture

procedures: $(RELEASED_PROGRAM) ## Follows the book's procedures for operators, idle and under load, and reads all data back; needs root for full disks.
	STORMPROOF_RUNBOOK="$(PROCEDURES)" STORMPROOF_RELEASED=$(RELEASED_PROGRAM) cargo test --quiet --release --locked -p stormproof-scenarios --test runbook -- --nocapture

$(RELEASED_PROGRAM):
	mkdir -p $(RELEASED) && git archive $(RELEASE) | tar -x -C $(RELEASED)
	cd $(RELEASED) && cargo build --locked --target-dir target -p stormproof-scenarios --bin stormproof

##@ Measurements: finding, shrinking and explaining bugs

defects: ## Measures how soon each planted defect is found, and writes target/defects-table.md; half an hour, resumable.
	cargo build --quiet --release --locked && tests/defects.sh $(TARGET)/release/stormproof $(TARGET)/defects.jsonl

outside-bugs: ## Finds reported bugs of published crates, or only of CRATES, and prints how many seeds find each; needs Python 3.11 and a C compiler.
	python3 -B tests/outside/table.py $(CRATES)

outside-newest: ## Checks that a program with threads repeats its runs, and sweeps the newest versions of those crates.
	cd tests/outside && env -u CARGO_TARGET_DIR cargo test --quiet --locked --workspace --lib
	python3 -B tests/outside/newest.py $(CRATES)

cover: ## Shows what COVER_SEEDS (0..16) of the fast scenarios never reach in the shipped systems; writes a page to target/cover.
	$(SIMULATOR) cover scenarios/fast --seeds $(COVER_SEEDS) --only actors --out $(TARGET)/cover -- $(SIMULATED)

mutants: ## Makes MUTANTS (30) random mistakes drawn with SAMPLE (0), and measures how many sweeps find and explain; resumable.
	$(SIMULATOR) mutants scenarios/fast --count $(MUTANTS) --seed $(SAMPLE) --shrink-time 3s --only actors --out $(TARGET)/mutants -- $(SIMULATED)

##@ Benchmarks, and tests with other software

bench: bench/$(or $(NAME),kernel) ## Runs the benchmark NAME (kernel); `make help ALL=1` lists them.

interop: interop/$(or $(NAME),engines) ## Tests with the other software that NAME (engines) selects.

include tests/bench/names.mk tests/interop/names.mk

UNKNOWN_NAME = @echo 'There is no NAME=$* for `make $(@D)`; `make help ALL=1` lists the names.' >&2; exit 2
bench/%:
	$(UNKNOWN_NAME)
interop/%:
	$(UNKNOWN_NAME)

# No target is a file.
.PHONY: $(shell sed -n 's|^\([a-z/-]*\):.*|\1|p' $(MAKEFILE_LIST))
