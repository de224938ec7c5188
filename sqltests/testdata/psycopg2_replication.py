"""A subscriber on psycopg2's replication API: psycopg2_replication.py DSN. Ends with a trace on surprise."""

import sys

import psycopg2
from psycopg2.extras import LogicalReplicationConnection, StopReplication

writer = psycopg2.connect(sys.argv[1])
writer.autocommit = True
sql = writer.cursor()
sql.execute("CREATE STREAM python (word text)")
sql.execute("CLAIM STREAM python")
sql.execute("INSERT INTO python VALUES ('eins'), ('zwölf')")

subscriber = psycopg2.connect(sys.argv[1], connection_factory=LogicalReplicationConnection)
cursor = subscriber.cursor()
cursor.create_replication_slot("words", output_plugin="test_decoding")
cursor.start_replication("words", options={"publication_names": "python"}, decode=True)
lines = []


def consume(message):
    lines.append(message.payload)
    if message.payload == "COMMIT 2":
        cursor.send_feedback(flush_lsn=message.data_start, force=True)
        raise StopReplication


try:
    cursor.consume_stream(consume)
except StopReplication:
    pass
assert [line.split()[-1] for line in lines] == ["2", "word[text]:'eins'", "word[text]:'zwölf'", "2"], lines

position = None
while position != (2,):
    sql.execute("SELECT entry_id FROM walle.consumers, pg_sleep(0.05) WHERE name = 'words'")
    position = sql.fetchone()
subscriber.close()
