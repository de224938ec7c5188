import os
import signal
from functools import cache
from threading import Event, local

from ._threads import spawn


@cache
def stop_on_signals() -> Event:
    """Return the event that SIGINT or SIGTERM sets in this process. The same signal again ends the process."""
    stop, forking = Event(), local()

    def handle(number: int, _: object) -> None:
        signal.signal(number, signal.SIG_DFL)
        spawn(stop.set)  # the interrupted thread may hold the event's lock

    def block() -> None:  # Python would discard a signal that reaches the child before restore
        forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, previous)

    def unblock() -> None:
        signal.pthread_sigmask(signal.SIG_SETMASK, forking.mask)

    def restore() -> None:
        stop_on_signals.cache_clear()
        for number, handler in previous.items():
            if signal.getsignal(number) is handle:
                signal.signal(number, handler or signal.SIG_DFL)
        unblock()

    previous = {number: signal.signal(number, handle) for number in (signal.SIGINT, signal.SIGTERM)}
    if hasattr(os, "fork"):
        os.register_at_fork(before=block, after_in_parent=unblock, after_in_child=restore)
    return stop
