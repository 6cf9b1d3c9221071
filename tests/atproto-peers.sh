#!/bin/sh
# Runs beside the AT Protocol's own server and client (@atproto/pds and @atproto/sync, from npm) while accounts write, change their names
# and are deleted. Needs Node.js 26.
#
#   server --> a follower that runs all the time, and one that is killed again and again
#          \-> our relay, which is killed, too --> the protocol's client
#                      \-> replays, in which nothing that was deleted may come
#                      \-> the archive, which must equal the server again after a gap
set -eu
command -v npm > /dev/null || { echo "npm is missing: install Node.js 26" >&2; exit 1; }
target=$(realpath "${CARGO_TARGET_DIR:-target}")
stormproof=$target/release/stormproof
peers=$target/atproto-peers
mkdir -p "$peers"
cp tests/interop/atproto/* "$peers"
[ -d "$peers/node_modules/better-sqlite3/build" ] || (cd "$peers" && npm install && npm rebuild better-sqlite3)
folder=$(mktemp -d)
cluster=$folder/atproto.toml
server=http://localhost:2583
directory=http://localhost:2582
relay=ws://localhost:2470
mkdir "$folder/blobs"
running=
stop() {
    "$stormproof" cluster down "$cluster" > /dev/null 2>&1 || true
    kill $running 2> /dev/null || true
    wait
    rm -r "$folder"
}
trap stop EXIT
fail() { cat "$1" >&2; exit 1; }

(cd "$peers" && exec node serve.js 2583 2582 "$folder") > "$folder/log" 2>&1 &
running=$!
until grep -qs ready "$folder/log"; do
    kill -0 $running || fail "$folder/log"
    sleep 0.2
done

# The cluster file that people begin with, for this network.
sed "s|https://plc.directory|$directory|; s|sockets://public|sockets://everywhere|" deploy/atproto.toml > "$cluster"
"$stormproof" cluster up "$cluster" > "$folder/cluster" 2>&1 || fail "$folder/cluster"
"$stormproof" atproto relay --cluster "$cluster" 2> "$folder/relay" &
running="$running $!"
"$stormproof" atproto crawl --cluster "$cluster" $server > /dev/null
node "$peers/consume.js" $relay $directory > "$folder/relayed" 2> "$folder/consumer" &
running="$running $!"
# A replay leaves out deleted records, so the client must follow live before the first deletion. One empty account shows that it does.
node "$peers/act.js" $server 1 0 > /dev/null
waited=0
until [ -s "$folder/relayed" ]; do
    [ $((waited += 1)) -le 120 ] || { echo "the protocol's client gets no event from the relay" >&2; fail "$folder/consumer"; }
    sleep 1
done

follow() { exec "$stormproof" atproto follow "ws://localhost:2583" --directory $directory --from 0 --json "$@"; }
follow > "$folder/all" 2> "$folder/errors" &
running="$running $!"
node "$peers/act.js" $server "${ACCOUNTS:-12}" 25 > "$folder/commits" &
author=$!
kills=0
while kill -0 $author 2> /dev/null; do
    follow --cursors "$folder/cursors" >> "$folder/parts" 2>> "$folder/errors" &
    killed=$!
    sleep 2
    kill -9 $killed
    wait $killed 2> /dev/null || true
    "$stormproof" cluster kill "$cluster" relay-0 > /dev/null
    "$stormproof" cluster up "$cluster" relay-0 > "$folder/cluster" 2>&1 || fail "$folder/cluster"
    kills=$((kills + 1))
done
wait $author
(follow --cursors "$folder/cursors" --seconds 3) >> "$folder/parts" 2>> "$folder/errors"
sleep 1
echo "Followers:"
node "$peers/compare.js" "$folder/all" "$folder/parts" "$(cat "$folder/commits")" || fail "$folder/errors"

echo "The protocol's client behind our relay, which was killed $kills times:"
timeout 120 node "$peers/consume.js" ws://localhost:2583 $directory 5 > "$folder/served" 2> "$folder/consumer2" || true
node "$peers/relayed.js" "$folder/relayed" "$folder/served" || fail "$folder/consumer"

echo "Deletions, seen in replays:"
node "$peers/deleted.js" $server $relay || fail "$folder/relay"
"$stormproof" atproto audit --cluster "$cluster" --out "$folder/audit.html"

echo "Repairs after a gap in the server's stream:"
node "$peers/repaired.js" $server "$stormproof" "$cluster" "$folder"
