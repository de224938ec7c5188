"""Probes tell a frozen node from a slow statement, and from a cluster in which all nodes stall."""

import socket
import struct
import time
from concurrent.futures import as_completed
from contextlib import suppress
from functools import partial

from ._threads import spawn

Address = tuple[str, int]

STEADY_FOR = 0.12  # longer than a container runs at a time once it has used up its quota of processor time


def probe(address: Address, timeout: float) -> bool:
    """Ask a node for GSS encryption on a new connection, which it declines before any login. Report whether it has."""
    with socket.create_connection(address[:2], timeout) as link:
        link.sendall(struct.pack("!ii", 8, 80877104))
        return bool(link.recv(1))


def is_frozen(address: Address | str, timeout: float) -> bool:
    """Only silence counts: a node that shuts down refuses new connections while it still serves the old ones."""
    if isinstance(address, str | bytes):  # a Unix socket leads to a proxy, which would answer in the node's place
        return False
    try:
        probe(address, timeout)
    except OSError as error:
        return isinstance(error, TimeoutError)
    return False


def has_witness(hosts: list[Address], timeout: float) -> bool:
    """Report whether some node answers twice, a moment apart. Only then does it pay to leave a silent one."""

    def is_steady(address: Address) -> bool:
        with suppress(OSError):
            if probe(address, timeout):
                time.sleep(STEADY_FOR)
                return probe(address, timeout)
        return False

    addresses: list[Address] = []
    for host, port in hosts:
        with suppress(OSError):
            addresses += [(str(found[4][0]), port) for found in socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)]
    return any(steady.result() for steady in as_completed([spawn(partial(is_steady, each)) for each in addresses]))
