import os
import signal
import threading
import time
from collections.abc import Callable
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

    def is_armed(number: int) -> bool:
        return signal.getsignal(number) is handle

    def block() -> None:  # Python would discard a signal that reaches the child before restore
        forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, previous)

    def unblock() -> None:
        signal.pthread_sigmask(signal.SIG_SETMASK, forking.mask)

    def restore() -> None:
        stop_on_signals.cache_clear()
        waker.close_in_child()
        for number, handler in previous.items():
            if is_armed(number):
                signal.signal(number, handler or signal.SIG_DFL)
        unblock()

    previous = {number: signal.signal(number, handle) for number in (signal.SIGINT, signal.SIGTERM)}
    if hasattr(os, "fork"):
        waker = Waker(is_armed)
        os.register_at_fork(before=block, after_in_parent=unblock, after_in_child=restore)
    return stop


class Waker:
    """Interrupts the main thread after a signal, until it has run the handler.

    The kernel may give a signal to any thread, but Python runs handlers only on the main one, and does not wake it
    from a join. It does write the signal's number to the wakeup descriptor. The waker reads that, and sends the main
    thread SIGURG, which does no harm. An event loop keeps or takes over the descriptor, and then wakes up by itself.

    Blocking the signals and calling sigwait would hide them from asyncio, and child processes would inherit the mask.
    """

    def __init__(self, is_armed: Callable[[int], bool]) -> None:
        self.is_armed, self.main, self.closed = is_armed, threading.get_ident(), False
        self.reader, self.writer = os.pipe()
        os.set_blocking(self.writer, False)
        if threading.get_ident.__module__ != "_thread":  # with gevent's threads, watch would block the only real one
            return
        if (other := signal.set_wakeup_fd(self.writer)) != -1:
            signal.set_wakeup_fd(other)
            return
        if signal.getsignal(signal.SIGURG) in (signal.SIG_DFL, signal.SIG_IGN):
            signal.signal(signal.SIGURG, lambda *_: None)  # an ignored signal interrupts nothing
        spawn(self.watch)

    def watch(self) -> None:
        while received := os.read(self.reader, 1):
            while self.is_armed(received[0]):  # SIGURG too may arrive just before the main thread blocks
                signal.pthread_kill(self.main, signal.SIGURG)
                time.sleep(0.05)

    def close_in_child(self) -> None:
        """Keep the signals of a forked process from reaching its parent's waker."""
        if self.closed:  # in a grandchild, the numbers may belong to other files
            return
        self.closed = True
        if (other := signal.set_wakeup_fd(-1)) != self.writer:
            signal.set_wakeup_fd(other)
        os.close(self.reader)
        os.close(self.writer)
