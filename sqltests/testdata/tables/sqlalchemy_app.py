"""SQLAlchemy creates, fills and reflects a table: python3 sqlalchemy_app.py URL. Exits with a traceback on surprise."""

import sys

import sqlalchemy as sa
from sqlalchemy.dialects.postgresql import INET, JSONB
from sqlalchemy.orm import Session, declarative_base

Base = declarative_base()


class Login(Base):
    __tablename__ = "logins"
    __table_args__ = (sa.CheckConstraint("attempts > 0", name="tried"), sa.Index("by_name_and_time", "name", "at"))
    id = sa.Column(sa.Integer, primary_key=True)
    name = sa.Column(sa.String(40), nullable=False, index=True)
    attempts = sa.Column(sa.Integer, server_default="1")
    at = sa.Column(sa.DateTime(timezone=True), server_default=sa.func.now())
    address = sa.Column(INET)
    details = sa.Column(JSONB)


engine = sa.create_engine(sys.argv[1].replace("postgres://", "postgresql://"))
Base.metadata.create_all(engine)
Base.metadata.create_all(engine)  # as at the program's next start

with Session(engine) as session:
    anna = Login(name="anna", address="10.0.0.1", details={"tls": True})
    session.add_all([anna, Login(name="ben", attempts=3)])
    session.flush()
    assert anna.id == 1, anna.id
    session.commit()
    assert anna.at and (anna.attempts, anna.address, anna.details) == (1, "10.0.0.1", {"tls": True})

    session.add(Login(name="nobody", attempts=0))
    try:
        session.commit()
        raise AssertionError("the check was ignored")
    except sa.exc.IntegrityError:
        session.rollback()
    assert [login.name for login in session.query(Login).order_by(Login.id)] == ["anna", "ben"]

found = sa.inspect(engine)
columns = found.get_columns("logins")
assert [c["name"] for c in columns] == Login.__table__.columns.keys(), columns
assert columns[0]["autoincrement"] and columns[3]["default"] == "now()", columns
assert found.get_pk_constraint("logins")["constrained_columns"] == ["id"]
assert found.get_check_constraints("logins") == [{"name": "tried", "sqltext": "attempts > 0"}]
assert [index["column_names"] for index in found.get_indexes("logins")] == [["name", "at"], ["name"]]
