"""Measures what open pages cost, on Linux: measure_followers.py PAGES URL PID_OF_A_NODE…"""

import json
import os
import resource
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from test_starlette import event, live_page

import walle

IDLE = 12  # seconds
count, url, *nodes = sys.argv[1:]
stream, client = f"pages_{os.getpid()}", walle.Client(url)
resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)


def seconds(pids):
    ticks = [Path(f"/proc/{pid}/stat").read_text().split()[13:15] for pid in pids]
    return sum(int(user) + int(system) for user, system in ticks) / os.sysconf("SC_CLK_TCK")


def report_idle(label, server):
    before = seconds(nodes), seconds([server.pid])
    time.sleep(IDLE)
    on_nodes, on_server = (seconds(nodes) - before[0]) / IDLE, (seconds([server.pid]) - before[1]) / IDLE
    print(f"{label}: the nodes use {on_nodes:.1%} of a core, and the web server {on_server:.1%}")


client.execute(f"CREATE STREAM {stream} (n int) WITH (writers = 'any')")
client.publish(stream, {"n": 0})
with live_page(url, stream) as (server, request):
    request("/status").read()
    report_idle("no pages", server)
    with ThreadPoolExecutor(200) as browsers:
        began, pages = time.monotonic(), list(browsers.map(request, ["/events"] * int(count)))
    for n in range(6):
        assert all(event(page)[1] == str(n) for page in pages)
        print(f"entry {n} has reached all pages after {time.monotonic() - began:.3f} s")
        if n == 2:
            report_idle(f"{count} idle pages", server)
        began = time.monotonic()
        client.publish(stream, {"n": n + 1})
    sql = "SELECT count(*) AS sessions FROM walle.cluster_sessions WHERE application_name LIKE %s"
    print(*client.query(sql, f"%:{server.pid}"), json.load(request("/status")))
    print(next(line for line in Path(f"/proc/{server.pid}/status").read_text().splitlines() if "VmHWM" in line))
client.execute(f"DROP STREAM {stream}")
