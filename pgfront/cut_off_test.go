package pgfront_test

import (
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/pgfront"
)

// A node that is cut off must pose as read-only to the sessions that begin meanwhile, and only while it is cut off.
func TestCutOffNodeIsReadOnly(t *testing.T) {
	var isCutOff atomic.Bool
	s := serve(t, 1, func(c *pgfront.Config) { c.IsCutOff = isCutOff.Load })
	const primary, readOnly = "off off f, reported off", "off on f, reported "
	want := func(which string, conn *pgx.Conn, want string) {
		t.Helper()
		var got string
		err := conn.QueryRow(t.Context(), `SELECT concat_ws(' ', current_setting('in_hot_standby'),
			current_setting('transaction_read_only'), pg_is_in_recovery())`).Scan(&got)
		got += ", reported " + conn.PgConn().ParameterStatus("in_hot_standby")
		if got != want || err != nil {
			t.Errorf("%s: got %q (%v), want %q", which, got, err, want)
		}
	}
	older := s.connect(0)
	exec(t, older, "CREATE TABLE t (n int)")
	isCutOff.Store(true)
	newer := s.connect(0)
	want("an older session", older, primary)
	want("a new session", newer, readOnly)
	exec(t, newer, "INSERT INTO t VALUES (1)")
	patient := s.connect(0, func(c *pgx.ConnConfig) { c.RuntimeParams["append_timeout"] = "0" })
	want("a session without a timeout", patient, primary)

	isCutOff.Store(false)
	want("after the partition", newer, primary)
	isCutOff.Store(true)
	want("in the next partition", newer, primary)
}
