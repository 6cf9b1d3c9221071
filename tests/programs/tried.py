"""Sends the variable REQUEST to port 8000 in each step, and retries until the answer contains REPLY."""

import os
import socket
import time

from simulator import RETRY_SECONDS, perform, steps

REQUEST = os.environb.get(b"REQUEST", b"GET /page HTTP/1.0\r\n\r\n")
REPLY = os.environb.get(b"REPLY", b"served")


def ask() -> None:
    while True:
        answer = b""
        try:
            with socket.create_connection(("server-0", 8000), timeout=2) as server:
                server.sendall(REQUEST)
                while part := server.recv(4096):
                    answer += part
                    if REPLY in answer:
                        return
            print(answer, flush=True)
        except OSError as error:
            print(error, answer, flush=True)
        time.sleep(RETRY_SECONDS)


for step in steps():
    perform(step["id"], "ask", None, ask)
    time.sleep(0.05)
