package outbox

import (
	"fmt"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestColumnsComeAndGo_Slow fails if a relay stops or loses a value while columns are added and dropped in the guide's order.
func TestColumnsComeAndGo_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o := newOutbox(t, identity+"n int")
	o.drain("--create")
	p := o.start("--poll=1ms")
	o.walle.run("ALTER STREAM @ ADD COLUMN a text, ADD COLUMN b int NOT NULL DEFAULT 7")
	o.insert(1, 1)
	o.has("1")
	o.database.run("ALTER TABLE outbox ADD a text DEFAULT 'x', ADD b int DEFAULT 8")
	o.insert(2, 2)
	o.has("1 2")
	o.database.run("ALTER TABLE outbox DROP a")
	o.insert(3, 3)
	o.walle.await("SELECT n, a, b FROM @ ORDER BY entry_id", "1|null|7 2|x|8 3|null|8")

	last := longtest.Or(20, 500)
	for n := 4; n <= last; n++ { // no step waits for the relay
		o.walle.run(fmt.Sprintf("ALTER STREAM @ ADD COLUMN c%d int", n))
		o.database.run(fmt.Sprintf("ALTER TABLE outbox ADD c%d int", n))
		o.insert(n, n)
		o.database.run(fmt.Sprintf("ALTER TABLE outbox DROP c%d", n))
		o.walle.run(fmt.Sprintf("ALTER STREAM @ DROP COLUMN c%d", n))
	}
	o.walle.await("SELECT count(*) FROM @ WHERE n = entry_id", fmt.Sprint(last))
	p.stop()
	p.said(`which get their default or null" columns="[a b]"`)
}

// TestNeededColumns_Slow fails if a relay leaves out a column that the stream or a consumer depends on, even a consumer
// that another role creates while the relay runs.
func TestNeededColumns_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	const consumer = "CREATE CONSUMER @c ON @ WITH (readers = 'any'"
	for says, c := range map[string]struct{ stream, later string }{
		"the stream's key": {stream: `"A b" int DEFAULT 1) WITH (key = 'A b')`},
		"NOT NULL":         {stream: `"A b" int NOT NULL)`},
		"@c takes its due": {`"A b" timestamptz)`, consumer + ", due = 'A b')"},
		"@c filters":       {`"A" int, "A b" text DEFAULT 'x')`, consumer + `) WHERE "A b" = 'x'`},
	} {
		t.Run(says, func(t *testing.T) {
			o := newOutbox(t, identity+"n int")
			o.walle.run("CREATE STREAM @ (n int, "+c.stream, "CREATE ROLE @ LOGIN", "GRANT INSERT, SELECT ON @ TO @")
			p := o.start(o.restricted())
			if c.later != "" {
				o.insert(1, 1)
				o.has("1")
				o.walle.run(c.later)
				o.insert(2, 2)
			}
			o.start("--dry-run").fails(1, says)
			p.fails(1, `has column "A b"`, says)
			o.walle.want("SELECT count(*) FROM @ WHERE n = 2", "0")
			p.followHint()
			o.drain()
		})
	}
}

// TestRenamedID_Slow fails if entries get nulls instead of ids after a rename on one side. The stream need not have a
// column for the id, so only the state can tell that from a new column.
func TestRenamedID_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	for _, side := range []string{"table", "stream"} {
		t.Run(side, func(t *testing.T) {
			o := newOutbox(t, identity+"n int")
			o.walle.run("CREATE STREAM @ (id bigint, n int, note text)")
			first := func() { o.database.run("ALTER TABLE outbox RENAME id TO event") }
			second := func() { o.walle.run("ALTER STREAM @ RENAME COLUMN id TO event") }
			if side == "stream" {
				first, second = second, first
			}
			p := o.start()
			o.database.await("SELECT count(to_regclass('outbox_walle'))", "1")
			o.database.await("SELECT state->>'sends_id' FROM outbox_walle", "true")
			first()
			o.insert(1, 2)
			o.start("--dry-run").fails(1, "looks like a rename")
			p.fails(1, "looks like a rename")
			o.start().fails(1, "looks like a rename")
			second()
			o.drain()
			o.walle.want("SELECT event FROM @ ORDER BY entry_id", "1 2")

			o.walle.run("ALTER STREAM @ DROP COLUMN event", "ALTER STREAM @ ADD COLUMN remark text")
			o.insert(3, 3)
			o.start().fails(1, forgetID, "the same RENAME COLUMN")
			o.database.run("UPDATE outbox_walle " + forgetID)
			o.drain()
			o.has("1 2 3")
		})
	}
}
