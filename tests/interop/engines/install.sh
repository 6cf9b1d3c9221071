#!/bin/sh
# Installs the servers that are named and missing: Debian's packages on the machine, all others in FOLDER/bin.
# Usage: install.sh FOLDER [etcd|nats|seaweedfs|kubernetes|s2|tansu]...
set -eu
mkdir -p "$1/bin"
folder=$(realpath "$1")
shift
PATH=$folder/bin:$PATH:/usr/sbin

has() { command -v "$1" > /dev/null; }

# A temporary policy keeps the packages from starting their servers.
debian() (
    policy=/usr/sbin/policy-rc.d
    if [ "$(id -u)" != 0 ]; then
        echo "Debian packages are missing: sudo apt-get install --no-install-recommends $*" >&2
        exit 1
    elif [ ! -e $policy ]; then
        printf '#!/bin/sh\nexit 101\n' > $policy
        chmod +x $policy
        trap 'rm -f $policy' EXIT
    fi
    apt-get -qq update
    DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends "$@" > /dev/null
)

conda_forge() {
    program=$1
    shift
    for manager in micromamba mamba conda; do
        has $manager || continue
        $manager create --yes --quiet --prefix "$folder/conda/$program" --override-channels --channel conda-forge "$@"
        ln -sf "$folder/conda/$program/bin/$program" "$folder/bin"
        return
    done
    echo "$program is missing: put it on the PATH, or install micromamba, which fetches $* from conda-forge" >&2
    exit 1
}

# Without optimisation they build in a third of the time, and are fast enough for tests.
crate() {
    env -u RUSTFLAGS -u CARGO_TARGET_DIR -u MAKEFLAGS CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false \
        CARGO_PROFILE_DEV_DEBUG_ASSERTIONS=false cargo install --locked --debug --root "$folder" "$@"
}

has ip || debian iproute2
has openssl || debian openssl
protoc -o /dev/null google/protobuf/descriptor.proto 2> /dev/null || debian protobuf-compiler libprotobuf-dev
for server in "$@"; do
    case $server in
        etcd) { has etcd && has etcdctl; } || debian etcd-server etcd-client ;;
        nats) has nats-server || debian nats-server ;;
        seaweedfs) has weed || conda_forge weed seaweedfs=4.18 ;;
        kubernetes) has kube-apiserver || conda_forge kube-apiserver kubernetes-server=1.34 ;;
        s2) has s2-lite || { crate s2-lite@0.43.4 --bin server && mv "$folder/bin/server" "$folder/bin/s2-lite"; } ;;
        tansu) has tansu || crate tansu@0.6.0 --no-default-features --features dynostore ;;
        *) echo "unknown server: $server" >&2 && exit 2 ;;
    esac
done
