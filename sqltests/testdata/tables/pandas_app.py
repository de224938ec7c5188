"""pandas writes and reads a data frame: python3 pandas_app.py URL. Exits with a traceback on surprise."""

import sys

import pandas
import sqlalchemy

engine = sqlalchemy.create_engine(sys.argv[1].replace("postgres://", "postgresql://"))
frame = pandas.DataFrame(
    {
        "sensor": ["a", "b", None],
        "reading": [1.5, None, -3.0],
        "version": [1, 2, 3],
        "valid": [True, False, True],
        "at": pandas.date_range("2027-01-01", periods=3, tz="UTC"),
    }
)

frame.to_sql("readings", engine)
read = pandas.read_sql_table("readings", engine, index_col="index")
pandas.testing.assert_frame_equal(read, frame, check_names=False)

frame.to_sql("readings", engine, if_exists="append", method="multi")
read = pandas.read_sql("SELECT * FROM readings", engine, index_col="index")
pandas.testing.assert_frame_equal(read, pandas.concat([frame, frame]), check_names=False)
