"""Visitors of a live page cost no thread, and leave nothing behind."""

import json
import socket
import subprocess
import sys
from contextlib import contextmanager
from http.client import HTTPConnection
from pathlib import Path

from scene import PATIENCE, Scene, until


@contextmanager
def live_page(url, stream):
    """Yield the server's process, and a function that makes a request."""

    def request(path, body=None, **headers):
        connection = HTTPConnection(*listener.getsockname(), timeout=PATIENCE)
        connection.request("POST" if body else "GET", path, body, {"Connection": "close", **headers})
        return connection.getresponse()

    command = [sys.executable, Path(__file__).with_name("live_page.py"), url, stream]
    with socket.create_server(("127.0.0.1", 0)) as listener, subprocess.Popen(command, stdin=listener) as server:
        try:
            yield server, request
        finally:
            server.kill()


def event(page):
    return tuple(page.readline().decode().partition(": ")[2].strip() for _ in range(3))[:2]


class Starlette(Scene):
    def test_visitors_come_and_go(self):
        self.create()
        _, request = self.enterContext(live_page(self.url, self.name))
        pages = [request("/events") for _ in range(100)]
        self.assertEqual(json.load(request("/", '{"n": 7}')), 1)
        [(last, data)] = {event(page) for page in pages}
        self.assertEqual(data, "7")
        self.assertLessEqual(self.sessions(), 5)
        self.assertLess(json.load(request("/status"))["threads"], 12)
        for page in pages:
            page.close()
        until(lambda: json.load(request("/status"))["visitors"] == 0)
        self.assertEqual(json.load(request("/", '{"n": 8}')), 2)
        with request("/events", **{"Last-Event-ID": last}) as page:
            self.assertEqual(event(page)[1], "8")
