"""An application on SQLAlchemy and psycopg2: python3 sqlalchemy_app.py DSN. Exits with a traceback on surprise."""

import sys
import warnings

from sqlalchemy import BigInteger, Column, MetaData, Table, Text, create_engine, func, inspect, select, text
from sqlalchemy.exc import IntegrityError
from sqlalchemy.ext.automap import automap_base
from sqlalchemy.orm import Session, declarative_base

engine = create_engine(sys.argv[1].replace("postgres://", "postgresql+psycopg2://"), future=True)
with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as conn:
    conn.execute(text("CREATE STREAM alchemy"))

# Reflection.
i = inspect(engine)
assert i.get_schema_names() == ["information_schema", "public", "walle"], i.get_schema_names()
assert "alchemy" in i.get_table_names(), i.get_table_names()
assert "nodes" in i.get_view_names(schema="walle")
columns = [(c["name"], str(c["type"]), c["nullable"]) for c in i.get_columns("alchemy")]
assert columns == [("entry_id", "BIGINT", False), ("term", "BIGINT", False), ("appended_at", "TIMESTAMP", False), ("data", "BYTEA", False)], columns
key = i.get_pk_constraint("alchemy")
assert (key["constrained_columns"], key["name"]) == (["entry_id"], "alchemy_pkey"), key
assert i.has_table("alchemy") and not i.has_table("nothing")
for nothing in (
    i.get_view_names(), i.get_sequence_names(), i.get_indexes("alchemy"), i.get_unique_constraints("alchemy"), i.get_foreign_keys("alchemy"),
    i.get_check_constraints("alchemy"), i.get_enums(), i.get_foreign_table_names(), i.get_table_options("alchemy"), i.get_table_comment("alchemy")["text"],
):
    assert not nothing, nothing

# A class made of what was reflected: appends, reads, expressions.
base = automap_base()
base.prepare(autoload_with=engine)
Entry = base.classes.alchemy
with Session(engine) as session:
    session.execute(text("CLAIM STREAM alchemy"))
    session.execute(Entry.__table__.insert(), [{"data": b"entry %d" % n} for n in range(1, 101)])
    ids = session.execute(Entry.__table__.insert().values(data=b"one").returning(Entry.entry_id)).scalars().all()
    assert ids == [101], ids
    session.commit()
    assert session.get(Entry, 7).data == b"entry 7"
    found = session.execute(select(Entry.entry_id, func.length(Entry.data)).where(Entry.entry_id > 98).order_by(Entry.entry_id.desc()).limit(2)).all()
    assert found == [(101, 3), (100, 9)], found
    assert session.execute(select(func.count()).select_from(Entry).where(Entry.data.like(b"entry 1%"))).scalar() == 12
    streamed = session.execute(select(Entry.entry_id).execution_options(yield_per=10)).scalars()  # a server-side cursor
    assert list(streamed) == list(range(1, 102))
    per_term = session.execute(select(Entry.term, func.max(Entry.appended_at)).group_by(Entry.term)).one()
    assert per_term[0] == 1 and per_term[1].tzinfo is not None, per_term

# A stream with columns.
with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as conn:
    conn.execute(text("CREATE STREAM alchemy_orders (customer varchar(20) NOT NULL, amount numeric(10,2) DEFAULT 0, doc jsonb)"))
columns = [(c["name"], str(c["type"]), c["nullable"], c["default"]) for c in inspect(engine).get_columns("alchemy_orders")[3:]]
assert columns == [("customer", "VARCHAR(20)", False, None), ("amount", "NUMERIC(10, 2)", True, "0"), ("doc", "JSONB", True, None)], columns
orders = Table("alchemy_orders", MetaData(), autoload_with=engine)
with engine.begin() as conn:
    conn.execute(text("CLAIM STREAM alchemy_orders"))
    conn.execute(orders.insert().values(customer="anna", doc={"items": 3}))
    found = conn.execute(select(orders.c.customer, orders.c.amount, orders.c.doc).where(orders.c.doc["items"].astext == "3")).all()
    assert found == [("anna", 0, {"items": 3})], found

# A shared stream needs no claim. In autocommit, objects get their ids.
autocommit = engine.execution_options(isolation_level="AUTOCOMMIT")
with autocommit.connect() as conn:
    conn.execute(text("CREATE STREAM alchemy_events (cart text) WITH (writers = 'any', key = 'cart')"))


class NumberedEvent(declarative_base()):
    __tablename__ = "alchemy_events"
    entry_id = Column(BigInteger, primary_key=True)
    cart = Column(Text)
    version = Column(BigInteger)


with Session(autocommit) as session:
    first = NumberedEvent(cart="c7")
    session.add(first)
    session.commit()
    assert (first.entry_id, first.version) == (1, 1)


class Event(declarative_base()):
    """With this primary key SQLAlchemy asks for no ids, so the class works within transactions."""

    __tablename__ = "alchemy_events"
    cart = Column(Text, primary_key=True)
    version = Column(BigInteger, primary_key=True)


with Session(engine) as session:
    session.add_all([Event(cart="c7", version=2), Event(cart="c7", version=3)])
    session.commit()
with Session(engine) as session:
    session.add_all([Event(cart="c8", version=1), Event(cart="c7", version=3)])
    try:
        session.commit()
    except IntegrityError as conflict:
        assert "The current version is 3." in str(conflict), conflict
    else:
        raise AssertionError("version 3 was appended twice")
with Session(engine) as session:
    assert session.query(Event).count() == 3

# Generated classes can append, with or without a claim.
keys = [(k["name"], k["column_names"]) for k in inspect(engine).get_unique_constraints("alchemy_events")]
assert keys == [("alchemy_events_version_key", ["cart", "version"])], keys
base = automap_base()
Table("alchemy_events", base.metadata, Column("entry_id", BigInteger, primary_key=True), autoload_with=autocommit)
base.prepare(autoload_with=autocommit)
with Session(autocommit) as session:
    event = base.classes.alchemy_events(cart="c7")
    session.add(event)
    session.commit()
    assert (event.entry_id, event.version) == (4, 4)
with Session(engine) as session:
    session.execute(text("CLAIM STREAM alchemy_orders FORCE"))
    order = base.classes.alchemy_orders(customer="ben")
    session.add(order)
    session.commit()
    assert order.entry_id == 2 and order.term > 0 and order.appended_at is not None

# However a shared stream was reflected, it takes inserts in transactions, where it cannot return ids.
for reflecting in engine, autocommit:
    events = Table("alchemy_events", MetaData(), autoload_with=reflecting)
    with warnings.catch_warnings(), engine.begin() as conn:
        warnings.filterwarnings("ignore", "Column 'alchemy_events.entry_id' is marked as a member of the primary key")
        conn.execute(events.insert().values(cart="c9"))
    assert not any(column.server_default for column in events.c)  # an ORM may ask for these too
with Session(engine) as session:
    assert session.query(Event).filter_by(cart="c9").count() == 2
