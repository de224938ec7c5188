from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from typing import NamedTuple

from ._errors import Temporary
from ._lease import elapsed
from ._reader import Entry, Page, Reader
from ._session import Session
from ._threads import settle

TURN_TIME = 0.1  # after which a batch begins no further read


class Request(NamedTuple):
    reader: Reader
    answer: Future[list[Entry]]  # the follower cancels it when it leaves


class Batch:
    """Tries once to read a page for each of some requests. When many browsers reconnect, they share most statements."""

    def __init__(self, requests: list[Request]) -> None:
        self.requests = requests
        self.failed: dict[Request, Temporary] = {}
        self.found_nothing: set[Request] = set()  # and wait for new entries

    def read(self, session: Session) -> None:
        pages, out_of_time = {}, elapsed(TURN_TIME)
        with session.sharing_answers():
            for request in self.requests:
                with self.errors_of(request):
                    pages[request] = request.reader.fetch(session)
                if self.failed or out_of_time():
                    break
        with session.sharing_answers():  # anew, because each check has to come after its read
            for request, page in pages.items():
                with self.errors_of(request):
                    self.answer(request, session, page)
                if request in self.failed:
                    break

    def answer(self, request: Request, session: Session, page: Page | None) -> None:
        wants_new_entries = request.reader.has_history()
        entries = request.reader.confirm(session, page).entries
        if wants_new_entries and not entries:
            self.found_nothing.add(request)
        else:
            settle(request.answer, entries)

    @contextmanager
    def errors_of(self, request: Request) -> Iterator[None]:
        try:
            yield
        except Temporary as error:
            self.failed[request] = error
        except Exception as error:  # noqa: BLE001 (the follower raises it)
            settle(request.answer, error)
