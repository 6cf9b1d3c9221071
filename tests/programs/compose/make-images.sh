#!/bin/sh
# Makes stand-ins for the images of the guide's chapter on Compose from Debian's packages, so that it needs no registry.
#
#     make-images.sh FOLDER
#
# FOLDER gets an archive of each image, for `docker load -i` or `podman load -i`. Those that it has already are kept.
# Needs the packages mmdebstrap, umoci, skopeo, musl-tools and busybox-static; without root, also uidmap.
set -eu
umask 022

here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "${1:?name a folder for the images}"
out=$(cd "$1" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
umoci init --layout oci

# debian VARIANT PACKAGES [OPTION...] adds a layer with those packages of Debian 13.
debian() {
    variant=$1 packages=$2
    shift 2
    mmdebstrap --quiet --variant="$variant" --include="$packages" \
        --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' \
        --dpkgopt='path-exclude=/usr/share/locale/*' "$@" trixie - > layer.tar
    umoci raw add-layer --image "$image" layer.tar
}

# Adds the folder `root` as a layer.
add_root() {
    tar --owner=0 --group=0 --numeric-owner -cf layer.tar -C root .
    umoci raw add-layer --image "$image" layer.tar
    rm -r root
}

# Like the usual images of PostgreSQL, this one starts as root and creates its database at the first start.
postgres() {
    # shellcheck disable=SC2016 # mmdebstrap gives each hook the new root as $1.
    debian essential postgresql-17,gosu \
        --setup-hook='mkdir -p "$1/etc/postgresql-common"' \
        --setup-hook='echo "create_main_cluster = false" > "$1/etc/postgresql-common/createcluster.conf"' \
        --dpkgopt=force-confold --dpkgopt='path-exclude=/usr/lib/postgresql/17/lib/bitcode/*' \
        --dpkgopt='path-exclude=/usr/lib/*/libLLVM*' --dpkgopt='path-exclude=/usr/lib/*/libz3*'
    install -D "$here/start-postgres.sh" root/usr/local/bin/start-postgres.sh
    mkdir root/docker-entrypoint-initdb.d
    add_root
    umoci config --image "$image" --config.entrypoint start-postgres.sh --config.cmd postgres --config.stopsignal SIGINT \
        --config.env PATH=/usr/lib/postgresql/17/bin:/usr/local/bin:/usr/sbin:/usr/bin --config.env LANG=C.UTF-8 \
        --config.env PGDATA=/var/lib/postgresql/data --config.volume /var/lib/postgresql/data
}

# Like a distroless image, this one has no shell.
python() {
    debian essential python3,python3-redis,python3-psycopg2
    for shell in sh dash bash rbash; do
        install -D /dev/null "root/usr/bin/.wh.$shell"
    done
    add_root
    umoci config --image "$image" --config.cmd python3 --config.user nobody --config.workingdir /app \
        --config.env PATH=/usr/bin --config.env PYTHONUNBUFFERED=1
}

redis() {
    debian extract base-files,redis-server
    mkdir -p root/data
    tar --owner=999 --group=999 --numeric-owner -cf layer.tar -C root data
    umoci raw add-layer --image "$image" layer.tar
    rmdir root/data
    umoci config --image "$image" --config.entrypoint redis-server --config.entrypoint --protected-mode \
        --config.entrypoint no --config.user 999:999 \
        --config.workingdir /data --config.env PATH=/usr/bin
}

# Like Alpine, this one has musl and BusyBox.
web() {
    mkdir -p root/bin root/etc root/lib root/usr/local/bin
    mkdir -m 1777 root/tmp
    cp /bin/busybox root/bin
    for program in $(/bin/busybox --list); do
        [ -e "root/bin/$program" ] || ln -s /bin/busybox "root/bin/$program"
    done
    cp -L /lib/ld-musl-*.so.1 root/lib
    printf 'root:x:0:0::/root:/bin/sh\nweb:x:100:101::/:/bin/false\n' > root/etc/passwd
    printf 'root:x:0:\nweb:x:101:\n' > root/etc/group
    musl-gcc -O2 -Wall -Werror -o root/usr/local/bin/web "$here/web.c"
    add_root
    umoci config --image "$image" --config.cmd web --config.user web --config.env PATH=/usr/local/bin:/bin
}

for pair in web=shop-web:latest redis=redis:8 postgres=postgres:17 python=shop:latest; do
    name=${pair%=*}
    [ ! -e "$out/shop-$name.tar" ] || continue
    image=oci:$name
    umoci new --image "$image"
    "$name"
    skopeo --insecure-policy --tmpdir . copy --quiet "oci:$image" "docker-archive:image.tar:${pair#*=}"
    mv image.tar "$out/shop-$name.tar"
done
