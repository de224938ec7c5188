"""Visitors of a live page cost no thread, and leave nothing behind."""

import asyncio
import json
import socket
import subprocess
import sys
from contextlib import contextmanager
from http.client import HTTPConnection
from pathlib import Path
from types import SimpleNamespace

import anyio
from scene import PATIENCE, Scene, until
from starlette.responses import StreamingResponse

import walle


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

    async def test_page_of_the_readme(self):
        blocks = (Path(__file__).parents[1] / "README.md").read_text().split("```")
        sample = next(block for block in blocks if "event-stream" in block).removeprefix("py")
        page = {"asyncio": asyncio, "json": json, "walle": walle, "StreamingResponse": StreamingResponse}
        exec(sample.replace("walle.AsyncClient()", "None"), page)
        self.assertEqual((await page["events"](SimpleNamespace(path_params={}, headers={}))).status_code, 400)
        self.create()
        self.assertIn(": heartbeat\n\n", [line async for line in page["lines"](self.aio.follow(self.name), 0.01, 0.05)])
        self.fill(1)
        lines = page["lines"](self.aio.follow(self.name), PATIENCE, PATIENCE)
        self.assertIn('data: {"n": 1}', await anext(lines) + await anext(lines))
        await lines.aclose()

    async def test_task_group_keeps_the_grace(self):
        self.jobs(1)

        async def handle(_):
            group.cancel_scope.cancel()
            await asyncio.sleep(0.2)

        async with anyio.create_task_group() as group:
            group.start_soon(self.aio.work, self.name, handle)
        self.assertEqual(self.sql("SELECT entry_id FROM walle.consumers WHERE name = '@'"), [(1,)])
