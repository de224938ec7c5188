package outbox

import (
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestLateDescendants_Slow fails if a migration under a running relay can make it delete what it does not send.
func TestLateDescendants_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	for says, c := range map[string]struct{ layout, migration string }{
		`column "note"`: {"", "CREATE TABLE kept (note text) INHERITS (outbox); INSERT INTO kept VALUES (nextval('outbox_id_seq'), 2, 'x')"},
		// The relay has its snapshot when it waits for the state table.
		`column "old"`: {"; CREATE TABLE kept (id bigint NOT NULL, n int, old text); INSERT INTO kept VALUES (2, 2, 'x')",
			"LOCK outbox_walle; ALTER TABLE kept INHERIT outbox; SELECT nextval('outbox_id_seq'), pg_sleep(0.15)"},
		"kept has a foreign key": {"PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF outbox DEFAULT",
			"LOCK outbox; CREATE TABLE kept (id bigint REFERENCES part ON DELETE CASCADE); " +
				"INSERT INTO outbox (n) VALUES (2); INSERT INTO kept VALUES (2)"},
	} {
		t.Run(says, func(t *testing.T) {
			o := newOutbox(t, "")
			o.database.run("DROP TABLE outbox; CREATE TABLE outbox (" + identity + "n int) " + c.layout)
			o.insert(1, 1)
			p := o.start("--create")
			o.database.await("SELECT count(*) FROM outbox", "0")
			o.database.run(c.migration)
			p.fails(1, says)
			o.database.await("SELECT count(*) FROM kept", "1")
		})
	}
}
