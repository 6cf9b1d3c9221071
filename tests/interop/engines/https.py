"""An HTTPS server with a private authority, which stands in for services that have no program to install."""

import ssl
import threading
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from harness import Authority


class Https(ThreadingHTTPServer):
    """Demands a client certificate, keeps the path and headers of each request, and answers with `status`."""

    def __init__(self, authority: Authority, port: int) -> None:
        super().__init__(("127.0.0.1", port), Handler)
        self.status = 200
        self.requests: list[tuple[str, Message]] = []
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=authority.ca)
        context.load_cert_chain(authority.server.cert, authority.server.key)
        context.verify_mode = ssl.CERT_REQUIRED
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def stop(self) -> None:
        self.shutdown()
        self.server_close()

    def handle_error(self, *_: object) -> None:
        """Tests make handshakes fail on purpose."""


class Handler(BaseHTTPRequestHandler):
    server: Https

    def do_GET(self) -> None:
        self.rfile.read(int(self.headers.get("content-length", 0)))
        self.server.requests.append((self.path, self.headers))
        self.send_response(self.server.status)
        self.send_header("content-length", "2")
        self.end_headers()
        self.wfile.write(b"{}")

    do_POST = do_GET

    def log_message(self, *_: object) -> None:
        """Keeps the tests' output short."""
