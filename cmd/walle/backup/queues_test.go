package backup

import "testing"

// TestQueues fails if a restored queue repeats a finished entry, skips one whose id is issued again, or loses an option.
func TestQueues(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.exec("CREATE STREAM s (kind text, run_at timestamptz) WITH (writers = 'any')", "CREATE ROLE anna",
		"CREATE CONSUMER c ON s WITH (readers = 'any', due = 'run_at', retry_for = '1d', max_in_flight = 9) WHERE kind = 'it''s'",
		"GRANT USAGE ON CONSUMER c TO anna", "INSERT INTO s VALUES ('it''s', '2999-01-01'), ('other', NULL)")
	for _, verb := range []string{"PARK", "ACK", "RENEW", "ACK"} { // entries 3 to 6
		n.exec("INSERT INTO s VALUES ('it''s', '2020-01-01')")
		n.exec(verb + " CONSUMER c RECEIPTS '{" + n.query("RECEIVE delivery.receipt FROM c") + "}'")
	}
	n.exec("ALTER STREAM s RENAME COLUMN kind TO sort")
	n.backup(dir)

	const receive = "RECEIVE entry_id, delivery.attempt FROM c LIMIT 9"
	n.exec("DROP STREAM s CASCADE")
	n.restore(dir)
	n.want("SELECT filter, due, retry_for_ms, max_in_flight, grantees, parked, scheduled, waiting FROM walle.consumers",
		"sort IN ('it''s') run_at 86400000 9 {anna} 1 1 1")
	n.want(receive, "5 1")

	n.exec("ALTER CONSUMER c PAUSE")
	n.restore(dir)
	n.want("SELECT state, in_flight FROM walle.consumers", "paused 1")

	n.exec("DROP CONSUMER c", // as if the restore had ended before it has loaded the state
		"CREATE CONSUMER c ON s WITH (readers = 'any', due = 'run_at', paused) WHERE sort = 'it''s'", receive)
	n.restore(dir)
	n.want(receive, "5 1")

	n.exec("DROP STREAM s CASCADE")
	n.restore(dir, "--stream", "s", "--until", "4")
	n.exec("INSERT INTO s VALUES ('other', NULL), ('it''s', '2020-01-01')")
	n.want(receive, "6 1")
}
