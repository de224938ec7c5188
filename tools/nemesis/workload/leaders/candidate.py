"""A candidate: URL STREAM FILE. It creates the file when it leads, and exits when it no longer does."""

import sys
from pathlib import Path

import walle

url, stream, file = sys.argv[1:]
stop = walle.stop_on_signals()


def lead(claim: walle.Claim) -> None:
    Path(file).touch()
    while claim.sleep(1):
        pass
    stop.set()


walle.Client(url).lead(stream, lead, stop=stop)
