# The names of `make interop`. The Makefile includes this file, so paths start at the top of the checkout.
# Where the servers that Debian lacks are installed.
SERVERS := $(TARGET)/servers
# Those that `engines` installs.
NEEDED := etcd nats seaweedfs s2 tansu kubernetes
# WEED names a SeaweedFS program that is not on the PATH.
ifdef WEED
export PATH := $(dir $(abspath $(WEED))):$(PATH)
endif
# One selection for all that `engines` builds, so that it builds each crate once.
ENGINES := --locked -p stormproof-host -p stormproof-systems -p stormproof-scenarios \
	--features stormproof-scenarios/engines,stormproof-scenarios/grpc,stormproof-systems/s2-stand-in

##@ make interop NAME=

interop/engines: ## Runs scenarios on secured etcd, SeaweedFS, S2, Kafka and NATS servers that are killed and paused, and Kubernetes on ours; installs them. TESTS selects some, such as test_s3.
	tests/interop/engines/install.sh $(SERVERS) $(NEEDED)
	cargo test $(ENGINES) --lib --test etcd --test engines
	cargo test $(ENGINES) --test real rls::s2::
	STORMPROOF_CRATES="$(ENGINES)" tests/interop/engines/run.sh $(TARGET)/debug/stormproof $(SERVERS) $(TESTS)

interop/etcd: ## Compares our replies with etcd's, and runs etcdctl and Rust and Python clients while the leader is killed; needs Python 3.11.
	tests/interop/engines/install.sh $(SERVERS) etcd
	cargo clippy --locked -p stormproof-systems --features all,grpc --all-targets -- -D warnings
	cargo test --locked -p stormproof-systems --features all,grpc --test real consensus::port::
	cargo build --release --locked --features grpc
	python3 -B tests/interop/etcd/peers.py $(TARGET)/release/stormproof $(TARGET)

interop/atproto: ## Runs our relay between the AT Protocol's own server and client (from npm), and kills it; needs Node.js 26.
	cargo build --release --locked
	tests/atproto-peers.sh

interop/outbound: $(LINTERS)/installed ## Runs OpenAI's and Anthropic's clients through the gateway, kills it, and checks its charges; needs Python 3.11 and Node.js 26.
	cargo build --release --locked
	python3 -B tests/interop/outbound/peers.py $(TARGET)
	$(TARGET)/outbound/venv/bin/python -B tests/interop/vendors/conversations.py $(TARGET)/release/stormproof $(TARGET)/outbound/charges.html
	tests/scripts/lint/scripts.sh $(LINTERS) --cache-dir $(TARGET)/outbound/mypy --python-executable $(TARGET)/outbound/venv/bin/python

interop/nats: ## Runs only the queue's client against a NATS server, which builds far sooner than `queue`; needs what `make tools` installs.
	cargo test --quiet --locked --profile first $(foreach crate,contract kernel,--config profile.first.package.stormproof-$(crate).opt-level=0) \
		-p stormproof-host --features queue --test queue $(FLAGS)

interop/queue: ## Sweeps over a NATS queue whose workers and server are killed; installs Debian's nats-server if there is none.
	command -v nats-server || test -x /usr/sbin/nats-server || apt-get install -y --no-install-recommends nats-server
	cargo test --locked --profile first -p stormproof-scenarios --features queue --test queue -- --nocapture

interop/runbook: procedures ## Runs `procedures`, follows "A secured cluster", and checks alerts and dashboard; needs Python 3.11 and Prometheus.
	cargo build --release --locked
	python3 -B tests/interop/runbook/follow.py $(TARGET)/release/stormproof
