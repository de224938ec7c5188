"""SQLAlchemy creates and drops tables: python3 sqlalchemy_app.py URL COUNT BROKEN. See migrations_test.go."""

import sys

import sqlalchemy as sa

engine = sa.create_engine(sys.argv[1].replace("postgres://", "postgresql://"))
count, broken = int(sys.argv[2]), sys.argv[3] == "true"

first, second = sa.MetaData(), sa.MetaData()
accounts = sa.Table(
    "accounts", first, sa.Column("id", sa.Integer, primary_key=True), sa.Column("name", sa.Text, index=True)
)
sa.Table("scraps", first, sa.Column("note", sa.Text))
sa.Table(
    "payments",
    second,
    sa.Column("id", sa.Integer, primary_key=True),
    sa.Column("amount", sa.Integer, sa.CheckConstraint("amount > 0", name="positive"), index=True),
    sa.Column("reference", sa.String(20), nullable=False, unique=True),
)

with engine.begin() as conn:
    if count == 1:
        first.create_all(conn)
        conn.execute(accounts.insert(), [{"name": "anna"}, {"name": "ben"}])
    else:
        first.drop_all(conn)
        second.create_all(conn)
        conn.execute(sa.text("SELECT 1 / 0" if broken else "SELECT 1"))
