"""asyncpg in a region that is cut off: python3 asyncpg_region.py DSN OTHER_DSN. Exits with a traceback on surprise."""

import asyncio
import inspect
import sys

import asyncpg

dsn, other_dsn = sys.argv[1:]

# asyncpg has this option from version 0.28 on.
CHOOSES = "target_session_attrs" in inspect.signature(asyncpg.connect).parameters
WRITABLE = {"target_session_attrs": "read-write"} if CHOOSES else {}


async def write() -> None:
    conn = await asyncpg.connect(dsn, **WRITABLE)
    await conn.execute("CLAIM STREAM by_asyncpg")
    # To encode an array, asyncpg first looks its type up in pg_catalog.
    insert = "INSERT INTO by_asyncpg (item, sizes) VALUES ($1, $2) RETURNING entry_id"
    assert await conn.fetchval(insert, "shoe", [41, 42]) == 1
    async with conn.transaction():
        await conn.executemany(insert, [("sock", [])])
    await conn.copy_records_to_table("by_asyncpg", records=[("hat", [7])], columns=["item", "sizes"])
    await conn.close()


async def read() -> None:
    async with asyncpg.create_pool(other_dsn, min_size=1, max_size=1, **WRITABLE) as pool:
        sessions = set()
        for isolation in ("read_committed", "repeatable_read"):
            async with pool.acquire() as conn, conn.transaction(isolation=isolation):
                sessions.add(conn.get_server_pid())
                rows = await conn.fetch("SELECT item, sizes FROM by_asyncpg WHERE entry_id > $1 ORDER BY entry_id", 0)
                assert list(map(tuple, rows)) == [("shoe", [41, 42]), ("sock", []), ("hat", [7])], rows
        assert len(sessions) == 1, "the pool could not reset its session"
        try:
            rows = await pool.fetch("SELECT n FROM far")
        except asyncpg.CannotConnectNowError:
            assert await pool.fetchval("SELECT item FROM by_asyncpg WHERE entry_id = 3") == "hat"
        else:
            raise AssertionError(f"a stream without a majority has returned {rows}")


asyncio.run(write())
asyncio.run(read())
