#!/bin/sh
# Keeps a node running, and fails the run if it ever refuses its own disk.
# Usage: node.sh NODE

until said=$(stormproof node --node "$1" 2>&1); do
    echo "$said" >&2
    # A failed sync has the same exit code, but only a refusal offers this remedy.
    case $said in *"cluster replace"*) kill -ABRT $$ ;; esac
    sleep 0.01
done
