"""Numbers its orders from the date of its start. That is correct, unless a simulator shows a restart an old date."""

import itertools
import time
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

numbers = itertools.count(time.time_ns() // 1000)


class Orders(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        Path(f"{next(numbers)}.order").write_text(self.path.removeprefix("/") + "\n")
        self.send_response(HTTPStatus.NO_CONTENT)
        self.end_headers()


HTTPServer(("", 8000), Orders).serve_forever()
