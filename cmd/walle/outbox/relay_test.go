package outbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

// TestStandby_Slow fails if a late commit is skipped, if an idle relay writes, or if a standby does not take over. Neither
// role is a superuser, and PostgreSQL is behind a pooler that resets its session after each transaction.
func TestStandby_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o := newOutbox(t, identity+"n int")
	args, err := pgrig.Pooler(o.dir, o.ports.Addr(1),
		fmt.Sprintf("postgres = host=127.0.0.1 port=%d user=%s pool_mode=transaction pool_size=1", o.ports.Port(0), o.name),
		"[pgbouncer]\nserver_reset_query_always = 1")
	must(t, err)
	pooler, err := launch.Start(exec.Command(installed.Program(t, "pgbouncer"), args...), o.pg.Path("pooler.log"))
	must(t, err)
	defer pooler.Kill()
	o.from = strings.Replace(o.from, o.ports.Addr(0), o.ports.Addr(1), 1)
	o.walle.run("CREATE STREAM @ (n int) WITH (lease = '1h')", "CREATE ROLE @ LOGIN", "ALTER ROLE @ SET strict = on", "GRANT INSERT, SELECT ON @ TO @")

	late := o.connect(o.server.DSN())
	late.run("BEGIN; INSERT INTO @.outbox (n) VALUES (1)")
	o.insert(2, 3)
	first := o.start("--dsn", o.dsn(o.name))
	o.has("2 3")
	o.database.await("SELECT batch FROM outbox_walle", "null")
	written := o.database.run("REVOKE CREATE ON SCHEMA @ FROM @", "SELECT xmin FROM outbox_walle")
	second := o.start("--dsn", o.dsn(o.name))
	o.walle.await("SELECT cardinality(standbys) FROM walle.writers WHERE stream = '@'", "1")
	o.start("--accept=2").fails(1, "Stop that writer first")
	o.database.want("SELECT xmin FROM outbox_walle", written)

	o.walle.run("ALTER STREAM @ ADD COLUMN extra int") // the standby has seen neither change
	late.run("ALTER TABLE @.outbox ADD extra int; COMMIT")
	o.has("2 3 1")
	first.stop()
	o.walle.run("SELECT pg_terminate_backend(pid) FROM walle.sessions WHERE user_name = '@'")
	o.insert(4, 4)
	o.has("2 3 1 4")
	second.stop()
	o.database.want("SELECT batch, (SELECT count(*) FROM outbox) FROM outbox_walle", "null|0")
}

// TestCancelledCommit_Slow fails if a batch is appended while a synchronous standby lacks it, if the metrics hide that
// batch, or if it is lost when its column is renamed. It changes the whole server, so it runs alone.
func TestCancelledCommit_Slow(t *testing.T) {
	longtest.Slow(t)
	o := newOutbox(t, identity+"n int")
	o.database.run("ALTER ROLE @ SET client_min_messages = error")
	p := o.start("--create", "--http", o.ports.Addr(2))
	o.awaitMetrics(`relaying\S+ 1\n`, `oldest_row_seconds\S+ 0\n`)
	release := func() { o.database.run("ALTER SYSTEM RESET synchronous_standby_names", "SELECT pg_reload_conf()") }
	defer release()
	o.database.run("ALTER SYSTEM SET synchronous_standby_names = absent", "SELECT pg_reload_conf()")
	o.database.await("SHOW synchronous_standby_names", "absent")
	o.database.run("CHECKPOINT", "CHECKPOINT") // it is the checkpointer that makes the setting count

	const waiting = " FROM pg_stat_activity WHERE usename = '@' AND wait_event = 'SyncRep'"
	o.insert(1, 2)
	o.database.await("SELECT pg_cancel_backend(pid)"+waiting, "t")
	o.database.await("SELECT count(*) FROM outbox", "0")
	o.database.await("SELECT count(*)"+waiting, "1") // the relay writes the state again
	o.walle.want("SELECT count(*) FROM @", "0")
	o.awaitMetrics(`relaying\S+ 0\n`, `oldest_row_seconds\S+ [1-9][.\d]*\n`)

	o.walle.run("ALTER STREAM @ RENAME COLUMN n TO m")
	release()
	p.fails(1, `has the columns "n"`, "give it its former name")
	o.start("--dry-run").fails(1, `has the columns "n"`)
	o.walle.run("ALTER STREAM @ RENAME COLUMN m TO n")
	o.dryRun().said("2 rows from the state table")
	o.drain()
	o.has("1 2")
}

func (o outbox) awaitMetrics(patterns ...string) {
	o.Helper()
	must(o, retry(o.Context(), func(context.Context) error {
		response, err := http.Get("http://" + o.ports.Addr(2) + "/metrics")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		page, err := io.ReadAll(response.Body)
		for _, pattern := range patterns {
			if !regexp.MustCompile("\nwalle_outbox_" + pattern).Match(page) {
				return errors.New(string(page))
			}
		}
		return err
	}))
}

// TestChangesDuringBatch_Slow fails if a relay deletes a row that it has not read, or appends one that has changed since.
func TestChangesDuringBatch_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o := newOutbox(t, identity+"n int")
	o.drain("--create")
	o.database.run(`CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql SET lock_timeout = 0
		AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NULL; END';
		CREATE TRIGGER hold AFTER UPDATE ON outbox_walle EXECUTE FUNCTION hold()`)
	o.start()
	blocker, late := o.connect(o.server.DSN()), o.connect(o.server.DSN())
	o.insert(0, 0)
	during := func(before, change func()) {
		o.database.await("SELECT batch, (SELECT count(*) FROM outbox) FROM outbox_walle", "null|0")
		blocker.run("BEGIN; SELECT pg_advisory_xact_lock(1)")
		before()
		o.database.await("SELECT wait_event_type FROM pg_stat_activity WHERE usename = '@'", "Lock")
		change()
		blocker.run("COMMIT")
	}
	during(func() {
		o.database.run("BEGIN; INSERT INTO outbox (n) VALUES (1)")
		late.run("BEGIN; INSERT INTO @.outbox (n) VALUES (2)")
		o.database.run("INSERT INTO outbox (n) VALUES (3); COMMIT")
	}, func() { late.run("COMMIT") })
	during(func() { o.insert(4, 5) }, func() { o.database.run("UPDATE outbox SET n = 6 WHERE n = 5") })
	o.has("0 1 3 2 4 6")
}

// TestGuide_Slow runs the guide's statements and command. It fails if the captured changes do not add up to the table.
func TestGuide_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o := newOutbox(t, "")
	guide, err := os.ReadFile("../../../docs/guide/outbox.md")
	must(t, err)
	blocks := regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllStringSubmatch(string(guide), -1)
	setUp, trigger, copyRows := blocks[0][1], blocks[1][1], blocks[2][1]
	words := strings.Fields(regexp.MustCompile(`walle outbox --from \S+ --dry-run (.*)`).FindStringSubmatch(string(guide))[1])
	flags := words[:len(words)-2]
	o.table, o.stream, o.from = words[len(flags)], words[len(flags)+1], strings.Replace(o.from, o.name+"@", "relay@", 1)
	t.Cleanup(func() {
		o.database.run("DROP SCHEMA public CASCADE; CREATE SCHEMA public; GRANT USAGE ON SCHEMA public TO public; DROP ROLE relay")
		o.walle.run("DROP STREAM events")
	})
	o.database.run("SET search_path = public", setUp)
	for line := range strings.Lines(o.dryRun(flags...).output.String()) {
		if !strings.Contains(string(guide), line) {
			t.Errorf("the guide lacks this line of the dry run: %s", line)
		}
	}
	o.start(flags...)
	o.walle.await("SELECT event, doc FROM events WHERE customer = 'anna'", `ordered|{"total": 12}`)

	o.database.run("CREATE TABLE customers (name text PRIMARY KEY, n int); INSERT INTO customers SELECT generate_series(1, 2500), 0", trigger)
	writer, copier := o.connect(o.server.DSN()), o.connect(o.server.DSN()+"&application_name=copier")
	writer.run("BEGIN; UPDATE customers SET n = 1 WHERE name = '1'; UPDATE customers SET name = 'two' WHERE name = '2'")
	copied := make(chan error, 1)
	go func() { _, err := copier.query(copyRows); copied <- err }()
	o.database.await("SELECT wait_event_type FROM pg_stat_activity WHERE application_name = 'copier'", "Lock")
	writer.run("COMMIT")
	must(t, <-copied)
	o.database.run(`CREATE FUNCTION derive() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			UPDATE customers SET n = 10 WHERE n = 8; DELETE FROM customers WHERE n = 9;
			INSERT INTO customers VALUES ('6', 11) ON CONFLICT DO NOTHING; RETURN NULL; END $$;
		CREATE TRIGGER before_capture AFTER UPDATE OR DELETE ON customers FOR EACH ROW EXECUTE FUNCTION derive()`)
	const derived = "UPDATE customers SET n = name::int + 4 WHERE name IN ('4', '5'); DELETE FROM customers WHERE name IN ('3', '6')"
	for _, change := range []string{derived, "TRUNCATE customers"} {
		o.database.run(change, "INSERT INTO customers VALUES ('new', 7)")
		o.walle.await(`SELECT doc FROM (SELECT DISTINCT ON (customer) * FROM events ORDER BY customer, entry_id DESC) AS latest
			WHERE event = 'saved' ORDER BY customer`, o.database.run("SELECT to_jsonb(c) FROM customers AS c ORDER BY name"))
	}
}
