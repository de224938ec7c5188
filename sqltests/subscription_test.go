package sqltests_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// subscriberSettings let a PostgreSQL start workers soon, and many of them.
var subscriberSettings = []string{
	"wal_retrieve_retry_interval=100ms", "max_logical_replication_workers=12", "max_worker_processes=16",
	"wal_writer_delay=10ms",
}

// subscriptions is a PostgreSQL that subscribes to a cluster.
type subscriptions struct {
	*testing.T
	cluster   *sqltests.Cluster
	server    *sqltests.Oracle
	walle, pg *pgx.Conn
}

// TestSubscription_Slow fails where PostgreSQL cannot subscribe to a stream as docs/guide/subscribe.md says, where its table
// differs from the stream, or where its user is not told of a mistake.
func TestSubscription_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o, c := postgres(t, installed.Supported(), subscriberSettings...), cluster(t, 3)
	run := func(t *testing.T, tests map[string]func(subscriptions)) {
		for name, test := range tests {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(subscriptions{t, c, o, connect(t, c.DSN(1)), connect(t, o.DSN())})
			})
		}
	}
	t.Run("positions", func(t *testing.T) { // these end before the others begin: PostgreSQL has only ten origins
		run(t, map[string]func(subscriptions){
			"deaf": subscriptions.deaf, "restored": subscriptions.restored, "refilled": subscriptions.refilled,
			"filtered": subscriptions.filtered,
		})
	})
	run(t, map[string]func(subscriptions){
		"guide": subscriptions.guide, "types": subscriptions.types, "later": subscriptions.later,
		"mistakes": subscriptions.mistakes, "pg_recvlogical": subscriptions.recvlogical, "late": subscriptions.late,
		"unique": subscriptions.unique, "table": subscriptions.table,
	})
}

func (s subscriptions) create(name, publications, options string) string {
	return fmt.Sprintf("CREATE SUBSCRIPTION %s CONNECTION '%s' PUBLICATION %s %s", name, s.cluster.DSN(2), publications, options)
}

// same waits until a table has the rows of the stream.
func (s subscriptions) same(name, columns string) {
	s.Helper()
	all := fmt.Sprintf("SELECT coalesce(string_agg(row(%s)::text, ' ' ORDER BY entry_id), '') FROM %s", columns, name)
	waitFor(s.T, s.pg, texts(s.T, s.walle, all)[0], all)
}

// ready waits until the apply worker has taken over the table.
func (s subscriptions) ready(table string) {
	s.Helper()
	waitFor(s.T, s.pg, "r", "SELECT srsubstate::text FROM pg_subscription_rel WHERE srrelid = '"+table+"'::regclass")
}

// logs waits for a message in the subscriber's log.
func (s subscriptions) logs(pattern string) {
	s.Helper()
	waitFor(s.T, s.pg, "true", fmt.Sprintf("SELECT (pg_read_file('%s') ~ $$%s$$)::text", s.server.Log(), pattern))
}

func (s subscriptions) refused(statement, pattern string) {
	s.Helper()
	_, err := s.pg.Exec(s.Context(), statement)
	if told, ok := errors.AsType[*pgconn.PgError](err); !ok || !regexp.MustCompile("(?s)"+pattern).MatchString(told.Message) {
		s.Errorf("%s: %v, want %s", statement, err, pattern)
	}
}

// guide: the statements of the guide, and then the life of that subscription.
func (s subscriptions) guide() {
	blocks, _ := fenced(s.T, "../docs/guide/subscribe.md", "sql")
	for i, conn := range []*pgx.Conn{s.walle, s.pg} {
		block := regexp.MustCompile(`'host=.*'`).ReplaceAllLiteralString(blocks[i], "'"+s.cluster.AnyDSN()+"'")
		mustExec(s, conn, strings.SplitAfter(block, ";")...)
	}
	s.same("orders", "orders.*")
	s.ready("orders")
	waitFor(s.T, s.walle, "orders active pgoutput 0 streaming 0/2F", `
		SELECT concat_ws(' ', c.stream, c.state, s.plugin, c.lag, r.state, s.confirmed_flush_lsn)
		FROM pg_replication_slots s JOIN pg_stat_replication r ON pid = active_pid JOIN walle.consumers c ON name = slot_name
		WHERE slot_name = 'orders'`)

	mustExec(s, s.pg, "ALTER SUBSCRIPTION orders REFRESH PUBLICATION", "ALTER SUBSCRIPTION orders DISABLE")
	waitFor(s.T, s.walle, "false", "SELECT active::text FROM pg_replication_slots WHERE slot_name = 'orders'")
	mustExec(s, s.walle, "INSERT INTO orders (customer) VALUES ('while disabled')")
	mustExec(s, s.pg, "ALTER SUBSCRIPTION orders ENABLE")
	s.same("orders", "orders.*")

	mustExec(s, s.walle, "ALTER STREAM orders ADD COLUMN note text", "INSERT INTO orders (customer, note) VALUES ('c', 'new')")
	s.logs(`"public.orders" is missing replicated column: "note"`)
	mustExec(s, s.pg, "ALTER TABLE orders ADD COLUMN note text")
	s.same("orders", "orders.*")

	mustExec(s, s.pg, "ALTER TABLE orders ALTER amount TYPE numeric(20,4)")
	mustExec(s, s.walle, "ALTER STREAM orders DROP note, ALTER amount TYPE numeric(20,4)",
		"INSERT INTO orders (customer, amount) VALUES ('wide', 123456789012.3456)")
	mustExec(s, s.pg, "ALTER TABLE orders DROP note")
	s.same("orders", "orders.*")

	mustExec(s, s.walle, "ALTER STREAM orders RENAME TO sales", "INSERT INTO sales (customer) VALUES ('renamed')")
	s.logs(`publication "orders" does not exist`)
	mustExec(s, s.pg, "ALTER TABLE orders RENAME TO sales", "ALTER SUBSCRIPTION orders SET PUBLICATION sales")
	s.same("sales", "sales.*")

	mustExec(s, s.pg, "DROP SUBSCRIPTION orders")
	waitFor(s.T, s.walle, "0", "SELECT count(*)::text FROM walle.consumers WHERE stream = 'sales'")
}

// types: values arrive as they are, in text and in binary, also from a shared stream.
func (s subscriptions) types() {
	const columns = `k text, b bool, i2 int2, i4 int4, f4 real, f8 float8, n numeric(9,3), v varchar(9), y bytea, d date,
		t time, ts timestamp, tz timestamptz, iv interval, u uuid, j json, jb jsonb, a text[], ai int8[]`
	const values = `('it''s ü', true, -2, 4, 0.1, 0.30000000000000004, -1.5, 'v', '\x00ff', '2024-02-29', '23:59:59.5',
		'1999-01-01 1:02', '2024-01-01 0:00+02', '1 mon -2 days 3 s', gen_random_uuid(), '{"a":  1}', '{"b": [null]}',
		'{a,NULL,"c d"}', '{{1},{2}}')`
	for _, binary := range []string{"true", "false"} {
		name := "typed_" + binary
		mustExec(s, s.walle, fmt.Sprintf("CREATE STREAM %s (%s) WITH (writers = 'any', key = 'k')", name, columns),
			"INSERT INTO "+name+" VALUES "+values, "INSERT INTO "+name+" (k) VALUES ('nulls'), ('nulls')")
		mustExec(s, s.pg,
			fmt.Sprintf("CREATE TABLE %s (entry_id int8, term int8, appended_at timestamptz, version int8, %s)", name, columns),
			s.create(name, name, "WITH (streaming = on, two_phase, binary = "+binary+")"))
		s.same(name, name+".*")
	}
}

// later: a consumer that was created before says where a subscription to a stream of bytes begins.
func (s subscriptions) later() {
	options := ""
	if texts(s.T, s.pg, "SELECT current_setting('server_version_num')::int >= 170000")[0] == "t" {
		options = ", origin = none"
		defer mustExec(s, s.pg, s.create("failover", "bytes", "WITH (failover, origin = none, enabled = false)"),
			"ALTER SUBSCRIPTION failover SET (failover = false)", "DROP SUBSCRIPTION failover")
	}
	mustExec(s, s.walle, "CREATE STREAM bytes", "CLAIM STREAM bytes", `INSERT INTO bytes (data) VALUES ('a'), ('b'), ('\x00')`,
		"CREATE CONSUMER later ON bytes FROM 3 WITH (hold = true)")
	mustExec(s, s.pg, "CREATE TABLE bytes (entry_id int8 PRIMARY KEY, term int8, appended_at timestamptz, data bytea)",
		s.create("later", "bytes", "WITH (create_slot = false, copy_data = false"+options+")"))
	mustExec(s, s.walle, "INSERT INTO bytes (data) VALUES (convert_to(repeat('x', 200000), 'UTF8'))")
	waitFor(s.T, s.pg, "3:1 4:200000", "SELECT string_agg(entry_id || ':' || length(data), ' ' ORDER BY entry_id) FROM bytes")
}

// late: a table is not filled from a later entry than its subscription began with, although the same user has a newer
// subscription for which that entry is right.
func (s subscriptions) late() {
	const table = "CREATE TABLE late (entry_id int8, term int8, appended_at timestamptz, data bytea)"
	mustExec(s, s.walle, "CREATE STREAM late", "CLAIM STREAM late", "INSERT INTO late (data) VALUES ('1'), ('2')")
	mustExec(s, s.pg, "CREATE DATABASE newer", table, s.create("older", "late", "WITH (copy_data = false)"))
	waitFor(s.T, s.walle, "2", "SELECT entry_id::text FROM walle.consumers WHERE name = 'older'")
	mustExec(s, s.walle, "TRIM STREAM late TO 2")

	newer := s
	newer.pg = connect(s.T, strings.Replace(s.server.DSN(), "/postgres?", "/newer?", 1))
	mustExec(s, newer.pg, table, s.create("newer", "late", ""))
	newer.same("late", "late.*")
	newer.ready("late")

	mustExec(s, s.pg, "DROP TABLE late", table, "ALTER SUBSCRIPTION older REFRESH PUBLICATION")
	s.logs(`trimmed before table "late" was synchronized\s+DETAIL:[^\n]*"older" began with entry 1,`)
}

// unique: a stream can be subscribed to although entry_id is not its primary key.
func (s subscriptions) unique() {
	mustExec(s, s.walle, "CREATE STREAM paid (request int PRIMARY KEY) WITH (writers = 'any')", "INSERT INTO paid VALUES (1)")
	mustExec(s, s.pg, "CREATE TABLE paid (entry_id int8 PRIMARY KEY, term int8, appended_at timestamptz, version int8, request int)",
		s.create("paid", "paid", ""))
	s.ready("paid")
	mustExec(s, s.walle, "INSERT INTO paid VALUES (2)")
	s.same("paid", "paid.*")
}

// table: the subscriber's table is declared in the same words.
func (s subscriptions) table() {
	const create = "CREATE TABLE visits (page text, id serial PRIMARY KEY, at timestamptz DEFAULT now())"
	mustExec(s, s.walle, create, "INSERT INTO visits VALUES ('a')")
	mustExec(s, s.pg, create, s.create("visits", "visits", ""))
	s.ready("visits")
	mustExec(s, s.walle, "INSERT INTO visits VALUES ('b')")
	const all = "SELECT string_agg(visits::text, ' ' ORDER BY id) FROM visits"
	waitFor(s.T, s.pg, texts(s.T, s.walle, all)[0], all)
}

// mistakes: what CREATE SUBSCRIPTION can know is its own error. The rest is in the subscriber's log.
func (s subscriptions) mistakes() {
	mustExec(s, s.walle, "CREATE STREAM a", "CREATE STREAM b", "CLAIM STREAM a", "INSERT INTO a (data) VALUES ('1')")
	mustExec(s, s.pg, "CREATE TABLE a (entry_id int8, term int8, appended_at timestamptz, data bytea)", "CREATE TABLE b (LIKE a)")
	s.refused(s.create("a", "a, b", ""), "more than one publication.*HINT:  Create one subscription for each stream")
	s.refused(s.create("a", "c", ""), `publication "c" does not exist.*HINT:  Each stream is a publication`)
	mustExec(s, s.pg, s.create("a", "a", "WITH (enabled = false)"))
	waitFor(s.T, s.walle, "a true 1", "SELECT concat_ws(' ', stream, hold::text, lag) FROM walle.consumers WHERE name = 'a'")
	mustExec(s, s.pg, "ALTER SUBSCRIPTION a ENABLE")
	s.refused(s.create("b", "b", "WITH (slot_name = a)"), `replication slot "a" already exists.*HINT:`)
	s.refused("ALTER SUBSCRIPTION a ADD PUBLICATION b", "more than one publication")
	s.ready("a")
	waitFor(s.T, s.walle, "0", "SELECT lag::text FROM walle.consumers WHERE name = 'a'")
	mustExec(s, s.pg, "ALTER SUBSCRIPTION a SET PUBLICATION b")
	s.logs(`slot "a" cannot change to stream "b"`)
	s.logs(`belongs to another stream than "b"\s+DETAIL:[^\n]*\s+HINT:[^\n]*SET PUBLICATION with copy_data = false`)
	mustExec(s, s.pg, "ALTER SUBSCRIPTION a SET PUBLICATION a WITH (copy_data = false)")
	s.logs(`slot "a" has sent stream "a" up to entry 1 already`)
	waitFor(s.T, s.walle, "true", "SELECT active::text FROM pg_replication_slots WHERE slot_name = 'a'")

	mustExec(s, s.pg, s.create("twin", "a", "WITH (slot_name = a, create_slot = false, copy_data = false)"))
	s.logs(`replication slot "a" is active\s+DETAIL:[^\n]*\s+HINT:  Stop that subscriber`)
	mustExec(s, s.pg, "ALTER SUBSCRIPTION twin DISABLE", "ALTER SUBSCRIPTION twin SET (slot_name = NONE)",
		"DROP SUBSCRIPTION twin", "ALTER SUBSCRIPTION a DISABLE")

	waitFor(s.T, s.walle, "idle", "SELECT state FROM walle.consumers WHERE name = 'a'")
	mustExec(s, s.walle, "INSERT INTO a (data) VALUES ('2'), ('3')", "TRIM STREAM a TO 3 FORCE")
	mustExec(s, s.pg, "ALTER SUBSCRIPTION a ENABLE")
	s.logs(`slot "a"\s+DETAIL:[^\n]*trimmed[^\n]*\s+HINT:  To go on without them, run ALTER CONSUMER a RESTART`)
	mustExec(s, s.walle, "ALTER CONSUMER a RESTART")
	const ids = "SELECT string_agg(entry_id::text, ' ' ORDER BY entry_id) FROM a"
	waitFor(s.T, s.pg, "1 3", ids)

	mustExec(s, s.walle, "DROP STREAM a CASCADE FORCE", "CREATE STREAM a", "CLAIM STREAM a",
		"INSERT INTO a (data) SELECT 'new' FROM generate_series(1, 9)")
	s.logs(`start WAL streaming: ERROR:[^\n]*slot "a"\s+DETAIL:  Its stream was dropped[^\n]*\s+HINT:  Drop the subscription`)
	waitFor(s.T, s.pg, "1 3", ids)
	mustExec(s, s.pg, "DROP SUBSCRIPTION a")
}

// recvlogical: pg_recvlogical prints entries with both plugins, and goes on where it has stopped.
func (s subscriptions) recvlogical() {
	run := func(program string, args ...string) (string, error) {
		args = append([]string{"--dbname", s.cluster.DSN(3)}, args...)
		out, err := exec.CommandContext(s.Context(), filepath.Join(s.server.Programs(), program), args...).CombinedOutput()
		return string(out), err
	}
	mustExec(s, s.walle, "CREATE STREAM notes (note text)", "CLAIM STREAM notes", "INSERT INTO notes VALUES ('one')",
		"INSERT INTO notes VALUES ('two'), ('three')")
	for _, c := range [][2]string{
		{"--slot notes --create-slot --endpos 0/1F", `^BEGIN 1\ntable public.notes: INSERT: entry_id\[bigint\]:1 .* note\[text\]:'one'\nCOMMIT 1\n$`},
		{"--slot notes --endpos 0/3F -o include-xids=off", `^BEGIN\n.*'two'\n.*'three'\nCOMMIT\n$`},
		{"--slot raw --create-slot --plugin pgoutput --endpos 0/3F -o proto_version=1 -o publication_names=notes",
			`(?s)^B.*\nR.*notes.*\nI.*one\nC.*\nB.*\nI.*two\nI.*three\nC`},
	} {
		file := filepath.Join(s.TempDir(), "out")
		said, err := run("pg_recvlogical", append(strings.Fields(c[0]), "--start", "--no-loop", "--file", file)...)
		if out, _ := os.ReadFile(file); err != nil || !regexp.MustCompile(c[1]).Match(out) {
			s.Errorf("pg_recvlogical %s: %v %s\n%q", c[0], err, said, out)
		}
	}
	timed := "--slot notes --startpos 0/1F --endpos 0/3F -o include-timestamp --start --no-loop --file -"
	said, err := run("pg_recvlogical", strings.Fields(timed)...)
	if err != nil || said != "" { // an earlier position goes on at the slot
		s.Errorf("pg_recvlogical %s: %v %s", timed, err, said)
	}
	if said, err := run("pg_recvlogical", "--slot", "raw", "--drop-slot"); err != nil {
		s.Errorf("pg_recvlogical --drop-slot: %v %s", err, said)
	}
	if said, _ := run("pg_basebackup", "--pgdata", s.TempDir()); !strings.Contains(said, "HINT:  For logical replication") {
		s.Errorf("pg_basebackup: %s", said)
	}
}
