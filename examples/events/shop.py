"""A web worker of a shop that never sells more than it has. Run as many as you like: they keep no state.

PUT /PRODUCT/REQUEST  changes the stock by the number in the body, once for each REQUEST id
GET /PRODUCT          returns the stock
"""

import argparse
import contextlib
import logging
import re
from collections.abc import Callable
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from psycopg.errors import UniqueViolation

from cluster import DEMO, STREAM, Connection, log, query, retry

Answer = tuple[HTTPStatus, str]


def load(conn: Connection, product: str) -> tuple[int, int, set[str]]:
    """Return a product's version, its stock and the requests that have changed it."""
    events = query(conn, "SELECT version, request, change FROM stock WHERE product = %s", product)
    version = events[-1][0] if events else 0
    return version, sum(change for _, _, change in events), {request for _, request, _ in events}


def change_stock(conn: Connection, product: str, request: str, change: int) -> Answer:
    """Decide on the product's history, and append an event unless that history has grown meanwhile.

    This is safe to repeat after an unknown outcome. Either the history has the request, or the earlier attempt
    competes for a version that only one event can get.
    """
    while True:
        version, stock, requests = load(conn, product)
        if request in requests:
            return HTTPStatus.OK, "done"
        if stock + change < 0:
            return HTTPStatus.CONFLICT, f"only {stock} left"
        try:
            insert = "INSERT INTO stock (product, version, request, change) VALUES (%s, %s, %s, %s)"
            query(conn, insert, product, version + 1, request, change)
        except UniqueViolation as conflict:  # another worker was faster: decide again
            facts = dict(pair.split("=") for pair in (conflict.diag.datatype_name or "").split())
            log.debug("%s is at version %s, not %d", product, facts.get("current_version", "unknown"), version)
        else:
            return HTTPStatus.OK, "done"


class Handler(BaseHTTPRequestHandler):
    urls: list[str]

    def do_GET(self) -> None:
        if not (path := re.fullmatch(r"/([\w-]{1,100})", self.path)):
            return self.send_error(HTTPStatus.NOT_FOUND, explain="Use GET /PRODUCT")
        self.answer(lambda conn: (HTTPStatus.OK, str(load(conn, path[1])[1])))

    def do_PUT(self) -> None:
        if not (path := re.fullmatch(r"/([\w-]{1,100})/([\w-]{1,100})", self.path)):
            return self.send_error(HTTPStatus.NOT_FOUND, explain="Use PUT /PRODUCT/REQUEST")
        length = self.headers.get("Content-Length", "")
        body = self.rfile.read(int(length)) if re.fullmatch(r"[0-9]{1,2}", length) else b""
        if not re.fullmatch(rb"[-+]?\d{1,9}\s*", body):
            return self.send_error(HTTPStatus.BAD_REQUEST, explain="The body must be an integer, such as 10 or -1")
        self.answer(lambda conn: change_stock(conn, path[1], path[2], int(body)))

    def answer(self, work: Callable[[Connection], Answer]) -> None:
        try:
            status, text = retry(self.urls, work, seconds=20)
        except TimeoutError:
            status, text = HTTPStatus.SERVICE_UNAVAILABLE, "the outcome is unknown: repeat the request"
        self.send_response(status)
        self.send_header("Content-Length", str(len(text) + 1))
        self.end_headers()
        self.wfile.write(f"{text}\n".encode())


def main() -> None:
    parser = argparse.ArgumentParser(description="Serve the shop on loopback.")
    parser.add_argument("--port", type=int, default=8001)
    parser.add_argument("urls", nargs="*", default=DEMO, metavar="URL", help="one for each node (default: walle demo)")
    args = parser.parse_args()
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(message)s")
    Handler.urls = args.urls
    with contextlib.suppress(KeyboardInterrupt), ThreadingHTTPServer(("127.0.0.1", args.port), Handler) as server:
        retry(args.urls, lambda conn: query(conn, STREAM))
        log.info("listening on port %d", server.server_port)
        server.serve_forever()


if __name__ == "__main__":
    main()
