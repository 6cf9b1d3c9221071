#!/bin/sh
# The entry point of shop-redis. A power loss during an append can leave zeros at the end of the log.
# Redis then refuses to start, and advises this repair.
manifest=appendonlydir/appendonly.aof.manifest
[ ! -e $manifest ] || echo y | redis-check-aof --fix $manifest
exec "$@"
