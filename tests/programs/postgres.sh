#!/bin/sh
# A crash during a start can leave the lock file incomplete, and PostgreSQL then waits for an operator to remove it.
# That is safe here, because a node's processes all end together.
rm -f /data/postmaster.pid
exec postgres -D /data "$@"
