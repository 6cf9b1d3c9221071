"""Sends the same requests to a new etcd and a new cluster of ours, and compares every field and every error."""

import queue
import random
import time
from collections import Counter

import rig  # First: it installs the others.

import grpc
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

POOL = descriptor_pool.DescriptorPool()
FILES = descriptor_pb2.FileDescriptorSet.FromString((rig.FOLDER / "etcd.pb").read_bytes()).file
for file in FILES:
    POOL.Add(file)
SERVICES = [POOL.FindServiceByName(f"{file.package}.{service.name}") for file in FILES for service in file.service]
METHODS = {method.name: method for service in SERVICES for method in service.methods}
TYPE = message_factory.MessageFactory(POOL).GetPrototype
KEYS = [b"a", b"a/1", b"a/2", b"b", b"b\0", b"c", b"\xff"]
ALL = dict(key=b"\0", range_end=b"\0")
REQUESTS = 5_000


class Server:
    """Keeps a transcript of the calls to one server, without what may differ: ids and terms."""

    def __init__(self, address):
        self.channel, self.leases, self.transcript, self.revision = grpc.insecure_channel(address, [("grpc.max_receive_message_length", -1)]), [], [], 1

    def method(self, name, kind="unary_unary"):
        method = METHODS[name]
        path = f"/{method.containing_service.full_name}/{name}"
        write = lambda fields: TYPE(method.input_type)(**fields).SerializeToString()
        return getattr(self.channel, kind)(path, write, TYPE(method.output_type).FromString)

    def call(self, method, **request):
        try:
            response = self.method(method)(request, timeout=20)
        except grpc.RpcError as error:
            self.transcript.append((method, request, f"{error.code().name}: {error.details()}"))
            return None
        self.revision = max(self.revision, response.header.revision)
        if method == "LeaseGrant":
            self.leases.append(response.ID)
        self.note(method, response, request)
        return response

    def stream(self, name, **options):
        requests = queue.Queue()
        return requests.put, self.method(name, "stream_stream")(iter(requests.get, None), timeout=300, **options)

    def note(self, what, value, request=None):
        self.transcript.append((what, request, self.plain(value)))

    def plain(self, value, name=None):
        if name == "header":
            return value.revision
        if name in ("lease", "ID") and value in self.leases:
            return f"lease {self.leases.index(value)}"
        if name == "key" and value.startswith(b"vote/"):
            return self.plain(int(value[5:], 16), "lease")
        if hasattr(value, "ListFields"):
            return {field.name: self.plain(inner, field.name) for field, inner in value.ListFields()}
        return value if isinstance(value, (int, str, bytes)) else [self.plain(inner) for inner in value]


class Dice(random.Random):
    """Random requests for a server."""

    def some(self, chance, **fields):
        return {name: value for name, value in fields.items() if self.random() < chance}

    def keys(self, ends=(b"\0", *KEYS)):
        return self.some(0.99, key=self.choice(KEYS)) | self.some(0.6, range_end=self.choice(ends))

    def revision(self):
        return max(1, self.server.revision - self.randint(-1, 12))

    def lease(self):
        return self.choice(self.server.leases[-2:])

    def range(self):
        bounds = {f"{end}_{kind}_revision": self.revision() for end in ("min", "max") for kind in ("mod", "create")}
        # etcd does not define the order of equal rows, so few enough keys are read that its sort is stable.
        order = self.choice([{}, dict(sort_order=self.randint(1, 2), sort_target=self.randrange(5))])
        rare = self.some(0.1, keys_only=True, count_only=True, revision=self.revision(), **bounds)
        return self.keys(KEYS if order else (b"\0", *KEYS)) | order | rare | self.some(0.4, limit=self.randint(-1, 3))

    def put(self):
        usual = dict(key=self.choice(KEYS)) | self.some(0.6, value=b"%d" % self.randrange(4), prev_kv=True)
        return usual | (self.some(0.1, lease=self.lease()) or self.some(0.1, ignore_value=True)) | self.some(0.1, ignore_lease=True)

    def delete_range(self):
        # In a transaction, etcd overlooks that a range without an end overlaps a key that is written.
        return self.keys(KEYS) | self.some(0.5, prev_kv=True)

    def compare(self):
        values = dict(version=self.randint(-1, 3), create_revision=self.revision(), mod_revision=self.revision(), value=b"1", lease=self.lease())
        target, (name, value) = self.choice(list(enumerate(values.items())))
        return {"key": self.choice(KEYS), "result": self.randrange(4), "target": target, name: value}

    def txn(self):
        def branch():
            kinds = self.choices(["range", "put", "delete_range"], [3, 3, 1], k=self.randrange(4))
            return [{f"request_{kind}": getattr(self, kind)()} for kind in kinds]

        return dict(compare=[self.compare() for _ in range(self.randrange(3))], success=branch(), failure=branch())


def watch(server, **create):
    send, responses = server.stream("Watch")
    send(dict(create_request=create))
    server.note("Watch", next(responses), create)
    return send, responses


def events(server, responses):
    """Notes the events up to that of the key `end`. Within a revision, ours come in the order of their keys."""
    seen = []
    while not seen or seen[-1].kv.key != b"end":
        batch = next(responses).events
        assert not seen or seen[-1].kv.mod_revision < batch[0].kv.mod_revision, "revisions are whole and in order"
        seen += batch
    for event in sorted(seen, key=lambda event: (event.kv.mod_revision, event.kv.key)):
        server.note("event", event)
    responses.cancel()


def random_requests(server):
    dice = Dice(1)
    dice.server = server
    server.call("LeaseGrant", TTL=600)
    kinds = [
        (30, "Put", dice.put),
        (30, "Range", dice.range),
        (30, "Txn", dice.txn),
        (4, "DeleteRange", dice.delete_range),
        (1, "LeaseGrant", lambda: dict(TTL=600)),
        (1, "LeaseRevoke", lambda: dict(ID=dice.lease())),
    ]
    for _ in range(REQUESTS // 100):
        start, live = server.revision, watch(server, **ALL, prev_kv=True)
        for _, method, request in dice.choices(kinds, [kind[0] for kind in kinds], k=100):
            server.call(method, **request())
        server.call("Put", key=b"end")
        events(server, live[1])
        events(server, watch(server, key=b"b", range_end=b"f", start_revision=start + 1, filters=[1])[1])
        server.call("DeleteRange", key=b"end")
        server.call("Compact", revision=dice.revision())


def long_ranges(server):
    keys, start = dict(key=b"big/", range_end=b"big0"), server.revision
    for number in range(30):
        server.call("Put", key=b"big/%d" % number, value=bytes([number]) * 50_000)
    for options in ({}, dict(limit=7), dict(count_only=True), dict(limit=2, sort_order=2, sort_target=3)):
        server.call("Range", **keys, **options)
    read = dict(request_range=keys)
    server.call("Txn", success=[read, dict(request_put=dict(key=b"big/9", prev_kv=True)), read])
    server.call("DeleteRange", **keys, prev_kv=True)
    server.call("Put", key=b"end")
    events(server, watch(server, **ALL, start_revision=start + 1, prev_kv=True)[1])


def large_values(server):
    keys, start = dict(key=b"large/", range_end=b"large0"), server.revision
    for number, size in enumerate((1 << 20, 140_000, 1_500_000, 1_600_000)):
        server.call("Put", key=b"large/%d" % number, value=bytes([number]) * size)
    for options in ({}, dict(limit=1), dict(keys_only=True), dict(count_only=True)):
        server.call("Range", **keys, **options)
    server.call("Put", key=b"large/0", ignore_value=True, prev_kv=True)
    same = dict(key=b"large/0", target=3, value=bytes(1 << 20))
    put, delete = dict(request_put=dict(key=b"large/1", value=b"new")), dict(request_delete_range=dict(key=b"large/2", prev_kv=True))
    server.call("Txn", compare=[same], success=[put, dict(request_range=keys), delete, dict(request_range=keys), dict(request_put=dict(key=b"large/4"))])
    server.call("DeleteRange", **keys, prev_kv=True)
    server.call("Put", key=b"end")
    events(server, watch(server, **ALL, start_revision=start + 1, prev_kv=True)[1])


def many_keys(server):
    keys, lease = dict(key=b"many/", range_end=b"many0"), server.call("LeaseGrant", TTL=600).ID

    def puts(batch, count=128):
        return [dict(request_put=dict(key=b"many/%060d" % (batch * 128 + nth), value=b"v", lease=lease, prev_kv=True)) for nth in range(count)]

    compare = [dict(key=b"none/%d" % nth) for nth in range(128)]
    for batch in range(160):
        server.call("Txn", compare=compare, success=puts(batch), failure=puts(batch))
    server.call("Txn", success=puts(0, 129))
    for options in (dict(limit=3), dict(count_only=True), dict(keys_only=True), dict(limit=3, min_mod_revision=server.revision)):
        server.call("Range", **keys, **options)
    server.note("LeaseTimeToLive", sorted(server.method("LeaseTimeToLive")(dict(ID=lease, keys=True)).keys))
    whole = watch(server, **ALL, prev_kv=True)[1]
    # Only with the previous values is the revision large enough to be split.
    in_pieces = [watch(server, **keys, fragment=True, prev_kv=prev_kv)[1] for prev_kv in (False, True)]
    server.call("DeleteRange", **keys, prev_kv=True)
    server.call("Put", key=b"end")
    events(server, whole)
    for is_split, pieces in enumerate(in_pieces):
        fragments = [next(pieces)]
        while fragments[-1].fragment:
            fragments.append(next(pieces))
        assert (len(fragments) > 1) == is_split
        server.note("Watch", sum(len(it.events) for it in fragments))
    server.call("LeaseRevoke", ID=lease)


def progress(ours):
    """As in etcd since 3.4.31, which is newer than Debian's: progress follows the events up to its revision."""
    send, responses = watch(ours, key=b"quiet")
    for number in range(40):
        ours.call("Put", key=b"late", value=bytes(100_000))
    start = ours.revision - 39
    send(dict(create_request=dict(key=b"late", start_revision=start)))
    send(dict(progress_request={}))
    seen = []
    while (response := next(responses)).watch_id != -1:
        seen += [event.kv.mod_revision for event in response.events if response.watch_id == 1]
    assert seen == list(range(start, ours.revision + 1)) and response.header.revision == ours.revision, (seen, response)
    # A client would resume before the start of this watch, so the request has no answer.
    for request in (dict(create_request=dict(key=b"x", start_revision=ours.revision + 9)), dict(progress_request={}), dict(cancel_request=dict(watch_id=2))):
        send(request)
    assert next(responses).created and next(responses).canceled
    responses.cancel()


def watches(server):
    send, responses = watch(server, key=b"w", watch_id=7)
    creates = [dict(key=b"w", watch_id=7), dict(key=b"b", range_end=b"a"), dict(key=b"w", start_revision=server.revision + 2)]
    for request in [dict(progress_request={}), *(dict(create_request=it) for it in creates), dict(cancel_request=dict(watch_id=7))]:
        send(request)
        server.note("Watch", next(responses), request)
    for value in (b"too early", b"seen", b"later"):
        server.call("Put", key=b"x" if value == b"later" else b"w", value=value)
    server.note("event", next(responses).events)
    server.call("Compact", revision=server.revision)
    lost = next(watch(server, key=b"w", start_revision=server.revision - 1)[1])
    server.note("Watch", [lost.canceled, lost.compact_revision])


def leases(server):
    short, long = (server.call("LeaseGrant", TTL=ttl).ID for ttl in (0, 60))
    server.call("LeaseGrant", TTL=1 << 62)
    server.call("Put", key=b"end", lease=short)
    server.call("Put", key=b"kept", lease=long)
    events(server, watch(server, key=b"end")[1])
    server.call("LeaseTimeToLive", ID=short)
    left = server.method("LeaseTimeToLive")(dict(ID=long, keys=True))
    server.note("LeaseTimeToLive", [50 < left.TTL < 59, left.grantedTTL, left.keys])
    send, responses = server.stream("LeaseKeepAlive")
    for lease in (short, long):
        send(dict(ID=lease))
        server.note("LeaseKeepAlive", next(responses))
    server.note("LeaseLeases", sorted(server.leases.index(it.ID) for it in server.method("LeaseLeases")({}).leases))


def elections(server):
    first, second, third = (dict(name=b"vote", lease=server.call("LeaseGrant", TTL=60).ID) for _ in range(3))
    count = lambda: server.method("Range")(dict(key=b"vote/", range_end=b"vote0")).count
    server.call("Leader", name=b"vote")
    leader = server.call("Campaign", **first, value=b"1").leader
    observed = server.method("Observe", "unary_stream")(dict(name=b"vote"), timeout=60)
    server.note("Observe", next(observed).kv)
    impatient = server.method("Lock").future(second)
    rig.until("the second candidate waits", lambda: count() == 2)
    patient = server.method("Lock").future(third)
    rig.until("the third candidate waits", lambda: count() == 3)
    impatient.cancel()
    rig.until("the second candidate is withdrawn", lambda: count() == 2)
    server.call("Proclaim", leader=leader, value=b"2")
    server.note("Observe", next(observed).kv)
    server.call("Leader", name=b"vote")
    time.sleep(0.3)
    server.note("Lock", patient.done())
    server.call("Resign", leader=leader)
    server.note("Lock", patient.result(20))
    server.note("Observe", next(observed).kv)
    server.call("Proclaim", leader=leader, value=b"3")
    server.call("Resign")
    server.call("Unlock", key=patient.result().key)


def differences(ours):
    """What etcd does and we refuse."""
    for code, method, request in [
        ("UNIMPLEMENTED", "Txn", dict(success=[dict(request_txn={})])),
        ("UNIMPLEMENTED", "Txn", dict(compare=[ALL])),
        ("UNIMPLEMENTED", "LeaseGrant", dict(TTL=5, ID=5)),
        ("UNIMPLEMENTED", "Defragment", {}),
        ("OUT_OF_RANGE", "LeaseGrant", dict(TTL=86_401)),
        ("INVALID_ARGUMENT", "Put", dict(key=bytes(1_025))),
    ]:
        assert ours.call(method, **request) is None and ours.transcript[-1][2].startswith(code), ours.transcript[-1][::2]


def check():
    rig.start_etcd()
    ours, etcd = Server(rig.OURS[0]), Server(rig.ETCD)
    for part in (random_requests, long_ranges, large_values, many_keys, watches, leases, elections):
        part(etcd)
        part(ours)
        for (what, request, found), (_, _, expected) in zip(ours.transcript, etcd.transcript, strict=True):
            # If a transaction is wrong in several ways, either may be reported.
            both_refuse = what == "Txn" and isinstance(found, str) and isinstance(expected, str)
            assert found == expected or both_refuse, f"{what} {request}\nours: {found!s:.2000}\netcd: {expected!s:.2000}"
    errors = [Counter(result for _, _, result in server.transcript if isinstance(result, str)) for server in (ours, etcd)]
    assert errors[0].keys() == errors[1].keys(), errors
    print(f"as etcd: {len(etcd.transcript)} responses and events, with {errors[1].total()} errors of {len(errors[1])} kinds")
    differences(ours)
    progress(ours)
    ours.call("DeleteRange", **ALL)
