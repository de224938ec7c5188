"""A Starlette service, for test_starlette.py and measure_followers.py. It serves on the socket that is its input."""

import socket
import sys
import threading
from contextlib import asynccontextmanager

import uvicorn
from starlette.applications import Starlette
from starlette.responses import JSONResponse, StreamingResponse
from starlette.routing import Route

import walle

url, stream = sys.argv[1:]
client, visitors = walle.AsyncClient(url), set()


async def events(request):
    last = request.headers.get("Last-Event-ID")
    after = walle.Position.decode(last) if last else None

    async def lines():
        visitors.add(id(request))
        try:
            async for entry in client.follow(stream, after, **request.query_params):
                yield f"id: {entry.position.encode()}\ndata: {entry.row['n']}\n\n"
        finally:
            visitors.remove(id(request))

    return StreamingResponse(lines(), media_type="text/event-stream")


async def publish(request):
    return JSONResponse((await client.publish(stream, await request.json())).entry_id)


def status(_):  # Starlette runs this on its 40 threads, which followers must leave free
    return JSONResponse({"visitors": len(visitors), "threads": threading.active_count()})


@asynccontextmanager
async def lifespan(_):
    async with client:
        yield


routes = [Route("/events", events), Route("/status", status), Route("/", publish, methods=["POST"])]
config = uvicorn.Config(Starlette(routes=routes, lifespan=lifespan), log_level="warning")
uvicorn.Server(config).run([socket.socket(fileno=0)])
