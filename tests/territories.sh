#!/bin/sh
# Runs a graph in territories whose records are in an etcd, whose logs are in an S2 and whose snapshots are in an S3. A host is
# killed and subgraphs move; the graph that comes back is the file that went in. Run it through `with-s2.sh`.
set -eu
weed=${WEED:-weed}
for program in "$weed" etcd; do
    command -v "$program" > /dev/null || {
        echo "$program is missing: run make engines-installed, and see tests/engines/install.sh for SeaweedFS" >&2
        exit 1
    }
done
stormproof=$(realpath "${CARGO_TARGET_DIR:-target}/debug/stormproof")
folder=$(mktemp -d)
servers=
trap 'cd /; "$stormproof" cluster down "$folder/cluster.toml" || true; kill $servers; wait; rm -r "$folder"' EXIT

etcd --data-dir "$folder/etcd" --listen-client-urls http://127.0.0.1:12379 --advertise-client-urls http://127.0.0.1:12379 \
    --listen-peer-urls http://127.0.0.1:12380 --initial-advertise-peer-urls http://127.0.0.1:12380 \
    --initial-cluster default=http://127.0.0.1:12380 > "$folder/etcd.log" 2>&1 &
servers=$!
cat > "$folder/s3.json" << END
{ "identities": [{ "name": "test", "credentials": [{ "accessKey": "test", "secretKey": "test" }], "actions": ["Admin"] }] }
END
mkdir "$folder/weed"
"$weed" server -dir="$folder/weed" -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.port=19333 \
    -volume.port=18080 -filer.port=18888 -filer -s3 -s3.port=18333 -s3.config="$folder/s3.json" \
    -master.volumeSizeLimitMB=64 > "$folder/weed.log" 2>&1 &
weeds=$!
servers="$servers $weeds"
export AWS_ENDPOINT_URL=http://127.0.0.1:18333 AWS_ALLOW_HTTP=true AWS_REGION=us-east-1
export AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test
until curl --silent --fail --output /dev/null --aws-sigv4 aws:amz:us-east-1:s3 --user test:test -X PUT "$AWS_ENDPOINT_URL/snapshots"; do
    kill -0 $weeds || { cat "$folder/weed.log" >&2; exit 1; }
    sleep 0.2
done

# The delivered file, without the nodes that keep copies of their own, and with snapshots often enough to need the S3.
sed '/^bookie-[12]/d; /^rcs-[12]/d; /^rls-1/d' deploy/territories.toml > "$folder/cluster.toml"
cat >> "$folder/cluster.toml" << END

[settings.territory]
snapshot_entries = 4

[engines]
rcs = "etcd://127.0.0.1:12379"
rls = "$STORMPROOF_S2/territories"
dss_store = "s3://snapshots"
END
awk 'BEGIN { srand(7); print "from,to,weight"; for (i = 0; i < 5000; i++) if (!seen[a = int(rand() * 900), b = int(rand() * 900)]++) print a "," b "," 1 + int(rand() * 9) }' \
    > "$folder/graph.csv"
cd "$folder"
"$stormproof" cluster up
"$stormproof" territory import graph.csv
"$stormproof" territory migrate 3 --to 0
"$stormproof" territory export moved.csv
for file in graph.csv moved.csv; do tail -n +2 $file | sort > $file.sorted; done
cmp graph.csv.sorted moved.csv.sorted
"$stormproof" cluster kill territory-1
"$stormproof" territory migrate 5 --to 3
"$stormproof" territory status || true
"$stormproof" territory export decayed.csv
# An outage lets weights decay, and nothing else.
awk -F, 'NR == FNR { weight[$1, $2] = $3; next } FNR > 1 && !($3 <= weight[$1, $2]) { print "unexpected:", $0; exit 1 }' graph.csv decayed.csv
test "$(wc -l < decayed.csv)" -gt 4000
# An S3 that has just started may refuse uploads for some seconds, and hosts repeat them.
for _ in $(seq 60); do
    test "$("$stormproof" snapshot list | grep -c COMMITTED)" -lt 4 || break
    sleep 1
done
"$stormproof" snapshot list
test "$("$stormproof" snapshot verify | grep -c correct)" -ge 4
echo "the graph is the same, edge by edge, on etcd, S2 and S3"
