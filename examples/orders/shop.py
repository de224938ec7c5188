"""The web server. It commits orders in PostgreSQL, and passes WALLE's streams on to the page."""

import json
import os
import re
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from socket import SHUT_RDWR
from threading import Event, Lock, Thread
from urllib.parse import parse_qsl, urlencode
from uuid import UUID

import psycopg

import walle

PRICES = {"apples": 350, "pears": 420, "cherries": 790}
STREAMS = ("orders", "mails", "reports")
RELOAD = "event: reload\nid:\ndata:\n\n"  # tells a page that it cannot resume

# A repeated request adds no order. It still writes, so that its answer waits until the first commit is durable.
PLACE = "INSERT INTO orders VALUES (%s, %s, %s, %s, now() + %s::interval) ON CONFLICT (id) DO UPDATE SET id = orders.id"

client = walle.Client(os.environ["CLUSTER_URL"])


class Shop(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        if self.path != "/orders" or self.headers.get_content_type() != "application/json":
            return self.send_error(404)
        try:
            order = json.loads(self.rfile.read(min(abs(int(self.headers["Content-Length"])), 1000)))
            if not re.fullmatch(r"[!-~]+@[!-~]+", order["email"]):
                raise ValueError
            values = UUID(str(order["id"])), order["email"], order["item"], PRICES[order["item"]]
        except (KeyError, TypeError, ValueError):
            return self.send_error(400, "An order needs an id, an email address and an item")
        try:
            with psycopg.connect(os.environ["DATABASE_URL"]) as db:
                db.execute(PLACE, (*values, os.getenv("REMIND_AFTER", "1 day")))
        except psycopg.OperationalError:
            return self.send_error(503, "Send the order again")
        self.begin(201, "text/plain")

    def do_GET(self) -> None:
        if self.path == "/":
            self.begin(200, "text/html; charset=utf-8")
            self.wfile.write(Path(__file__).with_name("index.html").read_bytes())
        elif self.path == "/events":
            self.begin(200, "text/event-stream")
            self.send_events()
        else:
            self.send_error(404)

    def begin(self, status: int, content_type: str) -> None:
        self.send_response(status)
        self.send_header("Content-Type", content_type)
        self.end_headers()

    def send_events(self) -> None:
        """An event's id has the positions in all streams. The browser sends the last id back when it reconnects."""
        gone, writing = Event(), Lock()
        positions = dict(parse_qsl(self.headers.get("Last-Event-ID", "")))
        self.wfile.write(b"retry: 500\n\n")

        def forward(stream: str) -> None:
            try:
                after = walle.Position.decode(positions[stream]) if stream in positions else None
                for entry in client.follow(stream, after, stop=gone):
                    with writing, suppress(OSError):
                        positions[stream] = entry.position.encode()
                        event_id, data = urlencode(positions, safe=":"), json.dumps(entry.row, default=str)
                        self.wfile.write(f"event: {stream}\nid: {event_id}\ndata: {data}\n\n".encode())
            except (ValueError, walle.Trimmed, walle.Diverged):
                with writing, suppress(OSError):
                    self.wfile.write(RELOAD.encode())
            finally:
                with suppress(OSError):  # the page must not go on without one of its streams
                    self.connection.shutdown(SHUT_RDWR)

        for stream in STREAMS:
            Thread(target=forward, args=[stream], daemon=True).start()
        with suppress(OSError):
            self.rfile.read(1)  # returns when the browser leaves
        gone.set()


class Server(ThreadingHTTPServer):
    request_queue_size = 1024  # after a restart, all pages reconnect at once


Server(("127.0.0.1", int(os.environ["PORT"])), Shop).serve_forever()
