"""The SQL that programs write themselves."""

import re
from contextlib import closing
from typing import Any, NamedTuple

import psycopg
from psycopg.pq import TransactionStatus

from ._errors import Error, Temporary, UnknownOutcome
from ._session import Session

REPEATABLE = re.compile(
    r"""\s*( SELECT | WITH(?!.*\bINSERT\b)
    | CREATE\s+(STREAM|CONSUMER|TABLE|(UNIQUE\s+)?INDEX)\s+IF\s+NOT\s+EXISTS
    | (EXPLAIN\s+)?CREATE\s+OR\s+ALTER )\b""",
    re.IGNORECASE | re.VERBOSE | re.DOTALL,
)
QUOTES_AND_COMMENTS = re.compile(
    r"""\b[Ee]'(?:\\.|''|[^'\\])*'|'[^']*'|"[^"]*"|(?<![\w$])(\$\w*\$).*?\1|--[^\n]*|/\*.*?\*/""", re.DOTALL
)


class Notice(NamedTuple):
    """A warning of the cluster. The code is its SQLSTATE."""

    code: str
    message: str
    detail: str | None
    hint: str | None


class Result(NamedTuple):
    """The rows of the last statement, and the warnings of all."""

    rows: list[dict[str, Any]]
    warnings: list[Notice]


def repeatable(sql: str) -> list[bool]:
    """Report for each statement whether it may run twice."""
    return [bool(REPEATABLE.match(part)) for part in QUOTES_AND_COMMENTS.sub(" ", sql).split(";") if part.strip()]


def from_file(sql: str, has_params: bool) -> str:
    """Drop a byte order mark, and double each single % that cannot be a placeholder."""

    def escape(text: str) -> str:
        return re.sub("%%?", "%%", text)

    sql = sql.removeprefix("\ufeff")
    if not has_params:
        return escape(sql)
    return QUOTES_AND_COMMENTS.sub(lambda part: escape(part[0]) if part[0].startswith(("--", "/*")) else part[0], sql)


def execute(session: Session, sql: str, params: tuple[object, ...]) -> Result:
    """Run statements, and close the session, whose settings and claims they may have changed."""
    warnings: list[Notice] = []

    def collect(said: psycopg.errors.Diagnostic) -> None:
        if said.severity_nonlocalized == "WARNING":
            message = said.message_primary or ""
            warnings.append(Notice(said.sqlstate or "", message, said.message_detail, said.message_hint))

    def attempt() -> Result:
        session.open()
        session.execute("RESET lock_timeout; RESET fetch_timeout")  # only the timeout of the call limits a wait
        assert session.conn
        warnings.clear()
        session.conn.add_notice_handler(collect)
        try:
            cursor = session.execute(sql, *params)
        except Temporary as error:
            if all(repeatable(sql)):
                raise
            raise UnknownOutcome(f"the statement may have run, and is not safe to repeat: {error}") from error
        if session.conn.info.transaction_status != TransactionStatus.IDLE:
            raise Error("the transaction is rolled back, because it has no COMMIT in the same call of execute")
        while cursor.nextset():
            pass
        return Result(cursor.fetchall() if cursor.description else [], warnings)

    with closing(session):
        return session.retry(attempt)
