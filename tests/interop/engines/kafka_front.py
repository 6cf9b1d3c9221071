"""What tansu lacks, in front of it: mutual TLS, a login that is checked, and faults. Also reads what it has stored."""

import base64
import gzip
import hashlib
import hmac
import socket
import socketserver
import ssl
import struct
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass

from harness import PATIENCE, SECRET, Authority

PRODUCE, FETCH, SASL_HANDSHAKE, API_VERSIONS, CREATE_TOPICS, SASL_AUTHENTICATE = 0, 1, 17, 18, 19, 36
SASL_AUTHENTICATION_FAILED = 58
USER = "gateway"
# Where a batch has its length, its checksum, the first byte that the checksum covers, its count, and its records.
LENGTH_AT, CHECKSUM_AT, ATTRIBUTES_AT, COUNT_AT, RECORDS_AT = 8, 17, 21, 57, 61
GZIP = 1


def string(text: str) -> bytes:
    return struct.pack(">h", len(text)) + text.encode()


def sized(data: bytes) -> bytes:
    return struct.pack(">i", len(data)) + data


class Fields:
    """Reads the fields of a message in order."""

    def __init__(self, data: bytes) -> None:
        self.data, self.at = data, 0

    def take(self, count: int) -> bytes:
        self.at += max(count, 0)
        return self.data[self.at - max(count, 0) : self.at]

    def number(self, size: int) -> int:
        return int.from_bytes(self.take(size), signed=True)

    def varint(self) -> int:
        value = shift = 0
        while (byte := self.take(1)[0]) & 0x80:
            value, shift = value | (byte & 0x7F) << shift, shift + 7
        value |= byte << shift
        return value >> 1 ^ -(value & 1)

    def left(self) -> int:
        return len(self.data) - self.at


@dataclass(frozen=True)
class Request:
    key: int
    version: int
    header: bytes
    body: bytes

    @staticmethod
    def of(frame: bytes) -> "Request":
        key, version, _, client = struct.unpack_from(">hhih", frame)
        return Request(key, version, frame[: 10 + client], frame[10 + client :])

    def answer(self, body: bytes) -> bytes:
        return self.header[4:8] + body


def receive(connection: socket.socket) -> bytes:
    def exactly(count: int) -> bytes:
        data = b""
        while len(data) < count:
            if not (more := connection.recv(count - len(data))):
                raise ConnectionResetError
            data += more
        return data

    return exactly(int.from_bytes(exactly(4)))


def ask(port: int, request: Request) -> bytes:
    """The response of the broker on `port`, over a connection of its own."""
    with socket.create_connection(("127.0.0.1", port), PATIENCE) as broker:
        broker.sendall(sized(request.header + request.body))
        return receive(broker)


def stored(port: int, topic: str) -> list[bytes]:
    """The values of all records of a topic."""
    values: list[bytes] = []
    while True:
        body = struct.pack(">iiiibi", -1, 100, 1, 1 << 20, 0, 1) + string(topic)
        body += struct.pack(">iiqi", 1, 0, len(values), 1 << 20)
        response = Fields(ask(port, Request.of(struct.pack(">hhi", FETCH, 4, 1) + string("test") + body)))
        response.take(12 + len(string(topic)) + 4 + 4 + 2 + 16)
        response.take(16 * response.number(4))
        batches, before = Fields(response.take(response.number(4))), len(values)
        while batches.left():
            offset = batches.number(8)
            values[offset:] = values_of(bytes(LENGTH_AT) + sized(batches.take(batches.number(4))))
        if len(values) == before:
            return values


def values_of(batch: bytes) -> list[bytes]:
    records = batch[RECORDS_AT:]
    fields, values = Fields(gzip.decompress(records) if batch[ATTRIBUTES_AT + 1] & 7 == GZIP else records), []
    for _ in range(int.from_bytes(batch[COUNT_AT:RECORDS_AT])):
        record = Fields(fields.take(fields.varint()))
        _attributes, _time, _offset, _key = record.take(1), record.varint(), record.varint(), record.varint()
        values.append(record.take(record.varint()))
    return values


def crc32c(data: bytes) -> int:
    value = 0xFFFFFFFF
    for byte in data:
        value ^= byte
        for _ in range(8):
            value = value >> 1 ^ 0x82F63B78 * (value & 1)
    return value ^ 0xFFFFFFFF


def compressed(produce: Request) -> Request:
    """The same request with gzip, as a topic with that `compression.type` would store it."""
    fields = Fields(produce.body)
    fields.take(2 + 2 + 4 + 4)
    fields.take(fields.number(2) + 4 + 4)
    start, batch = produce.body[: fields.at], fields.take(fields.number(4))
    covered = struct.pack(">h", GZIP) + batch[ATTRIBUTES_AT + 2 : RECORDS_AT] + gzip.compress(batch[RECORDS_AT:])
    batch = batch[:LENGTH_AT] + sized(batch[LENGTH_AT + 4 : CHECKSUM_AT] + struct.pack(">I", crc32c(covered)) + covered)
    return Request(produce.key, produce.version, produce.header, start + sized(batch))


class Login:
    """The server's side of PLAIN and SCRAM."""

    def __init__(self, mechanism: str) -> None:
        self.mechanism, self.signed, self.passed = mechanism, b"", False

    def step(self, message: bytes) -> bytes | None:
        """The answer; None if the login has failed."""
        if self.mechanism == "PLAIN":
            self.passed = message == f"\0{USER}\0{SECRET}".encode()
            return b"" if self.passed else None
        if not self.signed:
            bare = message.removeprefix(b"n,,")
            challenge = bare.split(b",")[1] + b"server,s=" + base64.b64encode(b"salt") + b",i=4096"
            self.signed = bare + b"," + challenge
            return challenge if bare.startswith(f"n={USER},".encode()) else None
        name = "sha" + self.mechanism.removeprefix("SCRAM-SHA-")
        salted = hashlib.pbkdf2_hmac(name, SECRET.encode(), b"salt", 4096)
        unproved, proof = message.split(b",p=")
        signed, key = self.signed + b"," + unproved, hmac.digest(salted, b"Client Key", name)
        signature = hmac.digest(hashlib.new(name, key).digest(), signed, name)
        self.passed = base64.b64decode(proof) == bytes(a ^ b for a, b in zip(key, signature, strict=True))
        verifier = hmac.digest(hmac.digest(salted, b"Server Key", name), signed, name)
        return b"v=" + base64.b64encode(verifier) if self.passed else None


# Gets a request and the way to the broker. Returns the response, or None to close the connection.
Fault = Callable[[Request, Callable[[Request], bytes]], bytes | None]


class Front(socketserver.ThreadingTCPServer):
    """Like Kafka, it serves one request of a connection at a time."""

    allow_reuse_address = daemon_threads = True
    request_queue_size = 64

    def __init__(self, port: int, broker: int, authority: Authority) -> None:
        super().__init__(("127.0.0.1", port), Handler)
        self.broker = broker
        self.faults: dict[int, Fault] = {}
        self.seen: list[int] = []
        self.tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=authority.ca)
        self.tls.load_cert_chain(authority.server.cert, authority.server.key)
        self.tls.verify_mode = ssl.CERT_REQUIRED


class Handler(socketserver.BaseRequestHandler):
    server: Front
    login = Login("")

    def handle(self) -> None:
        self.request.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with suppress(OSError), self.server.tls.wrap_socket(self.request, server_side=True) as client:
            while (response := self.serve(Request.of(receive(client)))) is not None:
                client.sendall(sized(response))

    def serve(self, request: Request) -> bytes | None:
        if request.key == SASL_HANDSHAKE:
            self.login = Login(request.body[2:].decode())
            return request.answer(struct.pack(">hi", 0, 1) + request.body)
        if request.key == SASL_AUTHENTICATE:
            answer = self.login.step(request.body[4:])
            error = struct.pack(">hh", SASL_AUTHENTICATION_FAILED if answer is None else 0, -1)
            return request.answer(error + sized(answer or b"") + bytes(8 * request.version))
        if request.key != API_VERSIONS and not self.login.passed:
            return None
        self.server.seen.append(request.key)
        fault = self.server.faults.get(request.key, lambda request, forward: forward(request))
        return fault(request, lambda request: ask(self.server.broker, request))
