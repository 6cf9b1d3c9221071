#!/bin/bash
# The entry point of the image of PostgreSQL. It takes the variables of the usual images, and goes through the same stages.
set -euo pipefail

[[ $1 != -* ]] || set -- postgres "$@"
[[ $1 == postgres ]] || exec "$@"

if [[ $(id -u) == 0 ]]; then
    mkdir -p "$PGDATA" /var/run/postgresql
    chown -R postgres:postgres "$PGDATA" /var/run/postgresql
    chmod 700 "$PGDATA"
    exec gosu postgres "$0" "$@"
fi

if [[ ! -s $PGDATA/PG_VERSION ]]; then
    user=${POSTGRES_USER:-postgres}
    database=${POSTGRES_DB:-$user}
    initdb --username="$user" --pwfile=<(echo "${POSTGRES_PASSWORD:?}")
    echo "listen_addresses = '*'" >> "$PGDATA/postgresql.conf"
    echo 'host all all all scram-sha-256' >> "$PGDATA/pg_hba.conf"

    # Other machines cannot reach this server, so they never see half of a schema.
    pg_ctl --wait --options="-c listen_addresses=''" start
    [[ $database == postgres ]] || createdb --username="$user" -- "$database"
    shopt -s nullglob
    for script in /docker-entrypoint-initdb.d/*.sql; do
        psql --username="$user" --dbname="$database" --set=ON_ERROR_STOP=1 --file="$script"
    done
    pg_ctl --wait --mode=fast stop
fi

exec "$@"
