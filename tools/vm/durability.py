"""Scenarios in which nothing acknowledged may be lost, and the control that shows that a loss would be noticed."""

import random
import urllib.request

import writers
from guest import PATIENCE, Failure
from machine import HTTP, NODES, POSTGRES, UNITS, Machine


def cut_power(m: Machine) -> None:
    print("  power cut, with unflushed writes:", m.guest.cut_power())


def cut_during_writes(m: Machine, load: list[writers.Writer]) -> None:
    """Each node's disk dies in one of its next flushes. The machine runs on until a majority is dead."""
    disks = m.guest.disks[: len(NODES)]
    with writers.running(load):
        writers.hurry(load)
        for disk in disks:
            disk.dies_if = lambda: random.random() < 0.2
        m.until("two disks have died", lambda: sum(disk.powered for disk in disks) <= 1)
        cut_power(m)
    m.guest.boot()
    writers.check(load)


def power(m: Machine, name: str) -> None:
    """a power cut during appends"""
    m.run(*NODES)
    load = writers.on_nodes(m, name)
    cut_during_writes(m, load)
    with writers.running(load):
        print("  appends go on")


def postgres(m: Machine, name: str) -> None:
    """a power cut during commits of walle postgres"""
    m.run(*NODES, POSTGRES)
    load = writers.on_postgres(m, name)
    m.sh(f": >/srv/shop.walle/.s.PGSQL.{m.port + POSTGRES}.lock; sync")  # as a cut during a start leaves it
    cut_during_writes(m, load)
    with writers.running(load):
        print("  commits go on")


def runs(m: Machine, function: bytes) -> bool:
    """Tells whether a function is on a stack of the first node."""
    url = f"http://{m.address(1 + HTTP)}/debug/pprof/goroutine?debug=1"
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=PATIENCE) as stacks:
        return function in stacks.read()


def purge(m: Machine, name: str) -> None:
    """a power cut while a purge overwrites a node's journal"""
    m.run(*NODES)
    load, disk = writers.on_nodes(m, name), m.guest.disks[0]
    with writers.running(load):
        m.sql(2, "ALTER CLUSTER SET (purge_interval = '1s')")
        disk.dies_if = lambda: random.random() < 0.5 and runs(m, b".(*Wipe).Step+")
        m.until("n1 has flushed its disk during a wipe", lambda: not disk.powered)
        cut_power(m)
    m.guest.boot()
    writers.check(load)
    m.sql(2, "ALTER CLUSTER RESET (purge_interval)")


def compaction(m: Machine, name: str) -> None:
    """a power cut while a node compacts its files"""
    m.run(*NODES)
    load, disk = writers.on_nodes(m, name), m.guest.disks[0]
    m.sql(1, f"CREATE STREAM {name}_bulk WITH (writers = 'any', members = '{{n1}}')")
    with writers.running(load):
        pass  # these entries will share files with the bulk
    with m.connect(1) as conn:
        for _ in range(160):  # a node frees space once 64 MiB are deleted
            conn.execute(f"INSERT INTO {name}_bulk VALUES (%b)", [random.randbytes(512 << 10)])
    with writers.running([w for w in load if w.server == 1]):
        disk.dies_if = lambda: runs(m, b".(*DB).compact+")
        m.sql(2, f"DROP STREAM {name}_bulk")
        m.until("n1 has flushed its disk during a compaction", lambda: not disk.powered)
        cut_power(m)
    m.guest.boot()
    writers.check(load)


def syncs(m: Machine, name: str) -> None:
    """syncs fail on one disk after another: each node exits for good, and acknowledges nothing more"""
    m.run(*NODES)
    load, disks = writers.on_nodes(m, name), m.guest.disks[: len(NODES)]
    with writers.running(load):
        disks[0].fails_flushes = True
        m.await_state(UNITS[1], "failed")
        writers.advance([w for w in load if w.server != 1])
        disks[1].fails_flushes = disks[2].fails_flushes = True
        for n in NODES:
            m.await_state(UNITS[n], "failed")
            if (code := m.show(UNITS[n], "ExecMainStatus")) != "3":
                raise Failure(f"n{n} has exited with code {code}")
    m.sh("umount /var/lib/walle-nodes/*; blockdev --flushbufs /dev/vd[bcd]")
    for disk in disks:
        disk.lose_cache()
        disk.reset()
    m.sh("systemctl start walle@n{1,2,3}")
    writers.check(load)


def control(m: Machine, name: str) -> None:
    """a power cut on disks that ignore flushes: the checks must find a loss"""
    m.run(*NODES)
    load = writers.on_nodes(m, name)
    m.sh("sync")
    for disk in m.guest.disks:
        disk.ignores_flushes = True
    try:
        cut_during_writes(m, load)
    except writers.Lost as loss:
        print("  caught:", loss)
    else:
        raise Failure("the disks have ignored flushes, and nothing has noticed")
