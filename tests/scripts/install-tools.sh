#!/usr/bin/env bash
# Installs the programs that lints and some tests need and this machine lacks, or says how to if it may not.
# One that stays missing is no error here: what needs it reports a skip or fails.
set -u

has() { command -v "$1" >/dev/null; }

# Debian 12 has only Compose 1, which cannot print a project as JSON.
if ! has docker-compose; then
    checkout=$(realpath "$(dirname "$0")/../..")
    if ((EUID == 0)) && "$checkout/tests/programs/install.sh" docker-compose-5.5.1; then
        install "$checkout/target/programs/docker-compose-5.5.1/bin/docker-compose" /usr/local/bin
    else
        echo "Some checks cannot run without Docker Compose: https://docs.docker.com/compose/install/" >&2
    fi
fi

missing=()
protoc -o /dev/null google/protobuf/descriptor.proto 2>/dev/null || missing+=(protobuf-compiler libprotobuf-dev)
has tmux || missing+=(tmux)
has chromium || has chromium-browser || has google-chrome || missing+=(chromium)
has redis-server || missing+=(redis-server)
has busybox || missing+=(busybox-static)
has umoci || missing+=(umoci)
has skopeo || missing+=(skopeo)
has sidekiq || missing+=(ruby-sidekiq)
has puma || missing+=(puma)
has nats-server || test -x /usr/sbin/nats-server || missing+=(nats-server)
has curl || missing+=(curl)
has jq || missing+=(jq)
has sqlite3 || missing+=(sqlite3)
has mkfs.ext4 || missing+=(e2fsprogs)
has mkfs.xfs || missing+=(xfsprogs)
has mkfs.btrfs || missing+=(btrfs-progs)
has git || missing+=(git)
has script || missing+=(bsdutils)
python3 -c 'import ensurepip' 2>/dev/null || missing+=(python3-venv)
((${#missing[@]} > 0)) || exit 0

if ((EUID != 0)) || ! has apt-get; then
    echo "Some checks cannot run without these Debian packages: sudo apt-get install ${missing[*]}" >&2
    exit 0
fi
apt=(env DEBIAN_FRONTEND=noninteractive apt-get -qq -o Acquire::Retries=3 -o DPkg::Lock::Timeout=120)
"${apt[@]}" update
# One by one, so that a package that this distribution lacks does not keep the others out.
for package in "${missing[@]}"; do
    echo "Installing $package"
    "${apt[@]}" install -y --no-install-recommends "$package" >/dev/null || echo "$package could not be installed" >&2
done
