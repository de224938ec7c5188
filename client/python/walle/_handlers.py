import sys
from collections.abc import Callable
from concurrent.futures import Future
from contextvars import Context

from ._errors import require_sync
from ._threads import Threads
from ._work import Job


class Handlers:
    """Runs a worker's blocking handler. The threads last, because libraries keep a connection for each thread."""

    def __init__(self, handler: Callable[[Job], object]) -> None:
        self.handler, self.threads = handler, Threads(linger=None)

    def start(self, job: Job) -> Future[None]:
        return self.threads.submit(lambda: self.handle(job))

    def handle(self, job: Job) -> None:
        close_broken_django_connections()
        require_sync(Context().run(self.handler, job))  # no job sees the context variables of an earlier one

    def close(self) -> None:
        self.threads.close()


def close_broken_django_connections() -> None:
    """Django reconnects only between requests, so after a restart of its database this thread would fail every job."""
    connections = getattr(sys.modules.get("django.db"), "connections", None)
    if connections is not None and sys.modules["django.conf"].settings.configured:
        for connection in connections.all():
            if connection.errors_occurred:
                connection.close_if_unusable_or_obsolete()
