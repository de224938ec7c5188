package pgfront_test

import (
	"testing"

	"github.com/walle-log/walle/engine/enginetest"
)

// TestPrefilters: a scan skips by itself what the condition would remove. An aggregate's
// FILTER says that, because it is never handed to a scan.
func TestPrefilters(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		conn := s.connect(0)
		exec(t, conn, "CREATE STREAM s", "CLAIM STREAM s", "INSERT INTO s (data) SELECT ('entry ' || n)::bytea FROM generate_series(1, 1500) n",
			"RELEASE STREAM s", "CLAIM STREAM s", "INSERT INTO s (data) SELECT ('later ' || n)::bytea FROM generate_series(1, 1500) n")
		for _, cond := range []string{
			"entry_id % 10 = 3", "entry_id % 7 <> 3", "term = 1", "term > 1", "term < 2 AND entry_id % 2 >= 1",
			"octet_length(data) > 9", "octet_length(data) <= 9", "length(data) = 8 AND term <> 2",
			"data = 'entry 700'", "data = 'entry'", "data = '' OR data <> 'later 8'", "get_byte(data, 0) = 108", "get_byte(data, 6) < 52 AND get_byte(data, 6) >= 50",
			"appended_at < now() - interval '1 day'", "appended_at > '2020-01-01'", "appended_at = '2020-01-01'",
		} {
			var got, want int
			if err := conn.QueryRow(t.Context(), "SELECT count(data) FROM s WHERE "+cond).Scan(&got); err != nil {
				t.Fatalf("%s: %v", cond, err)
			}
			if err := conn.QueryRow(t.Context(), "SELECT count(data) FILTER (WHERE "+cond+") FROM s").Scan(&want); err != nil {
				t.Fatalf("%s: %v", cond, err)
			}
			if got != want {
				t.Errorf("%s: %d rows, want %d", cond, got, want)
			}
		}
		_, err := conn.Exec(t.Context(), "SELECT count(*) FROM s WHERE term = 1 AND get_byte(data, 9) = 3 AND term = 2")
		wantError(t, "a byte that is not there", err, "2202E")
	})
}
