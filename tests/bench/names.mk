# The names of `make bench`. The Makefile includes this file, so paths start at the top of the checkout.
# English text for the archive's benchmark: what the dependencies say about themselves.
SOURCES = $(or $(CARGO_HOME),$(HOME)/.cargo)/registry/src
BUILD_PEERS := cd tests/bench/peers && env -u RUSTFLAGS -u CARGO_TARGET_DIR cargo build --release --locked

##@ make bench NAME=

bench/kernel: ## Measures the kernel beside three other simulators; needs Valgrind. BEFORE names another built checkout.
	$(BUILD_PEERS) --workspace
	cargo build --profile bench --locked -p stormproof-tests --bin bench-kernel
	target/peers/release/bench --stormproof $(TARGET)/release/bench-kernel $(if $(BEFORE),--contestant before=$(BEFORE)/target/release/bench-kernel)

bench/seeds: ## Prints seeds a second for each fast scenario; needs Python 3. BEFORE and OLDEST name other built checkouts to compare with; OLDEST needs Valgrind.
	cargo build --quiet --release --locked
	python3 -B tests/seeds.py $(TARGET)/release/stormproof $(if $(BEFORE),--before $(BEFORE)) $(if $(OLDEST),--released $(OLDEST) --instructions)

bench/growth: ## Measures what an event costs with up to 100,000 nodes, timers or open requests.
	cargo run --quiet --profile bench --locked -p stormproof-tests --bin bench-kernel -- growth

bench/entities: ## Measures durable counters and their restarts, beside Restate; needs npm.
	npm install --silent --ignore-scripts --prefix $(TARGET)/restate @restatedev/restate-server@1.8.1 @restatedev/restate-sdk@1.18.4
	cargo bench --quiet --locked --profile release -p stormproof-checkout --bench entities -- $(abspath $(TARGET))/restate

bench/hosted: ## Runs the same TCP programs hosted and on three other simulators, and compares their processor time.
	$(BUILD_PEERS) -p peer-tcp
	target/peers/release/tcp

bench/faults: ## Measures what each fault costs the kernel per event, alone and with all others; at most twice the quiet kernel.
	cargo build --profile bench --locked -p stormproof-tests --bin bench-kernel
	$(TARGET)/release/bench-kernel faults

bench/duel: ## Measures how soon this simulator and three others find twelve defects in one quorum log; about four minutes.
	$(BUILD_PEERS) --workspace
	target/peers/release/duel

bench/first-failures: ## Prints the processor seconds to the verdict, the story and the shrunk file of flawed applications, beside the last release and a loop that kills real processes. PROGRAM and BEFORE name built programs; CASES and FLAGS='--budget 60' select less.
	$(if $(PROGRAM),,cargo build --profile cli --locked -p stormproof --features cli)
	$(if $(BEFORE),,mkdir -p $(RELEASED) && git archive $(RELEASE) | tar -x -C $(RELEASED) && cd $(RELEASED) && cargo build --profile cli --locked --target-dir target -p stormproof --features cli)
	python3 -B tests/programs/first_failures.py $(or $(PROGRAM),$(TARGET)/cli/stormproof) $(or $(BEFORE),$(RELEASED)/target/cli/stormproof) $(CASES) $(FLAGS)

bench/verdicts: ## Sweeps generated applications, and prints the false alarms, false passes and requests for a declaration. PROGRAM names a built program, and APPLICATIONS (0..100) their seeds.
	$(if $(PROGRAM),,cargo build --profile cli --locked -p stormproof --features cli)
	cargo run --quiet --locked -p stormproof-verdicts --example generated -- $(or $(PROGRAM),$(TARGET)/cli/stormproof) $(or $(APPLICATIONS),0..100)

bench/reproductions: ## Shrinks three failing seeds of each planted defect, and checks that each file fails with the defect and passes without it.
	cargo run --quiet $(RELEASE_TESTS) --example reproductions

bench/false-alarms: ## Learns a quick scenario's coverage, then sweeps it a hundred times, 1,000,000 seeds in all; each sweep must pass.
	cargo build --quiet --release --locked && tests/false-alarms.sh $(TARGET)/release/stormproof $(TARGET)/false-alarms

bench/outbound: ## Measures what the gateway adds to a request, beside nginx, and its memory; needs Python 3, nginx, wrk and GNU time.
	cargo build --release --locked
	python3 -B tests/interop/outbound/bench.py $(TARGET) latency
	python3 -B tests/interop/outbound/bench.py $(TARGET) memory

bench/detection: ## Measures the gateway's recall of secrets, and its false changes in the dependencies' sources. FORMS names a file of forms to measure instead.
	cargo bench --quiet --locked --profile release -p stormproof-outbound --bench detection -- $(or $(abspath $(FORMS)),benches/detection/forms.txt benches/detection/held-out.txt tuning held-out)

bench/archive: ## Compares archive layouts for size and read cost, and checks how commits, memory and repairs scale.
	cargo build --release --locked -p stormproof-archive --example reduction
	(grep -rhoE '^ *//[/!] .*' --include='*.rs' $(SOURCES); find $(SOURCES) -name '*.md' -exec cat {} +) | $(TARGET)/release/examples/reduction
	cargo run --release --locked -p stormproof-systems --features archive-real --example growth

bench/relay: ## Runs a relay and its archive with 1 and 10 million known accounts, through bursts and kills. Needs 5 GB in TMPDIR. SCALE='servers 10000' follows that many servers instead.
	cargo build --release --locked
	cargo build --release --locked -p stormproof-systems --features archive-real,atproto-real --example scale
	$(TARGET)/release/examples/scale $(TARGET)/release/stormproof $(SCALE)

bench/identities: ## Measures a look-up among 10 million identities in the mapped table, beside a bare random read.
	cargo run --release --locked -p stormproof-systems --features archive-real --example lookups

bench/audit: ## Measures how well the audit detects events that an AT Protocol relay omits, over a thousand runs.
	cargo run --quiet $(RELEASE_TESTS) --example audit-table

bench/large-graph: ## Imports, migrates and recovers 3 million edges, and compares the cost with a tenth of them; PROGRAM=path skips the build.
	$(if $(PROGRAM),,cargo build --release --locked -p stormproof-scenarios)
	cargo run --quiet --release --locked -p stormproof-tests --bin large-graph -- $(or $(PROGRAM),$(TARGET)/release/stormproof)

bench/observer: ## Measures the accuracy of an observer's view of the graph under message loss.
	cargo bench --quiet --locked --profile release -p stormproof-scenarios --bench observer -- --plots $(CURDIR)/book/src/plots
