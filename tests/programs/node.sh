#!/bin/sh
# Keeps a node running, and fails the run if it ever refuses its own disk.
# Usage: node.sh NODE

until said=$(stormproof node --node "$1" 2>&1); do
    code=$?
    echo "$said" >&2
    # The code 2 reports a bad cluster file. A refusal shares its code with a failed sync, but offers this remedy.
    case $code,$said in 2,* | *"cluster replace"*) kill -ABRT $$ ;; esac
    sleep 0.01
done
