package outbox

import (
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestMigrations_Slow fails if a relay and a migration deadlock, whatever the migration has locked first.
func TestMigrations_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	for _, first := range []string{"CREATE INDEX ON outbox (n)", "UPDATE outbox SET n = n", "CREATE INDEX ON part (n)", "LOCK part"} {
		t.Run(first, func(t *testing.T) {
			o := newOutbox(t, "")
			o.database.run("DROP TABLE outbox; CREATE TABLE outbox (" + identity + "n int) PARTITION BY RANGE (id); " +
				"CREATE TABLE part PARTITION OF outbox DEFAULT; ALTER ROLE @ SET deadlock_timeout = '1h'")
			o.drain("--create")
			o.insert(1, 1)
			migration := o.connect(o.server.DSN() + "&search_path=" + o.name)
			migration.run("SET deadlock_timeout = '5s'; BEGIN; " + first) // a busy machine may pause the relay
			p := o.start("--drain")
			o.database.await("SELECT count(*) FROM pg_stat_activity WHERE usename = '@' AND wait_event_type = 'Lock'", "1")
			migration.run("ALTER TABLE outbox ALTER n SET NOT NULL; COMMIT")
			must(t, p.wait())
			o.has("1")
		})
	}
}
