"""See TestFrozenNode_Slow: python3 drivers.py DRIVER URL …"""
import asyncio, os, socket, sys, threading
from urllib.parse import parse_qsl, urlsplit

driver, urls = sys.argv[1], sys.argv[2:]


def connect(url):
    parts = urlsplit(url)
    hosts, ports = zip(*(host.split(":") for host in parts.netloc.split("@")[1].split(",")))
    keywords = dict(parse_qsl(parts.query), host=",".join(hosts), port=",".join(ports), user=parts.username)
    if driver == "SQLAlchemy":
        import sqlalchemy
        return sqlalchemy.create_engine("postgresql:///walle", connect_args=keywords).raw_connection()
    if driver == "Django":
        from django.conf import settings
        from django.db.utils import ConnectionHandler
        settings.configured or settings.configure()
        database = {"ENGINE": "django.db.backends.postgresql", "NAME": "walle", "OPTIONS": keywords}
        django = ConnectionHandler({"default": database})["default"]
        django.connect()
        return django.connection
    return __import__(driver).connect(url)


def ask(conn):
    with socket.socket(fileno=os.dup(conn.fileno())) as sock:
        timer = threading.Timer(5, sock.shutdown, [socket.SHUT_RDWR])
        timer.start()
        try:
            cursor = conn.cursor()
            cursor.execute("SHOW walle.node")
            return cursor.fetchone()[0]
        finally:
            timer.cancel()


def close(conn):
    conn.invalidate() if driver == "SQLAlchemy" else conn.close()


if driver == "asyncpg":
    import asyncpg
    run = asyncio.new_event_loop().run_until_complete
    connect = lambda url: run(asyncpg.connect(url, timeout=2, command_timeout=5))
    ask = lambda conn: run(conn.fetchval("SHOW walle.node"))
    close = lambda conn: conn.terminate()


def first_that_answers():
    for url in urls:
        try:
            return connect(url)
        except Exception as error:
            print(repr(error), file=sys.stderr)
    sys.exit(1)


conn = first_that_answers()
print(ask(conn), flush=True)
sys.stdin.read()
try:
    ask(conn)
except Exception:
    close(conn)
    print("gave up", flush=True)
print(ask(first_that_answers()), flush=True)
