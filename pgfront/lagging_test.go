package pgfront_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// A prepared query on a node that has missed a change must behave as on any other node.
func TestLaggingNodePlansAgain(t *testing.T) {
	swap := []string{"ALTER STREAM s RENAME TO old", "ALTER STREAM next RENAME TO s"}
	for _, c := range []struct {
		level, query string
		change       []string
		want         string // the value, or the end of the error
	}{
		{"default", "SELECT n FROM s", swap, "second"},
		{"linearizable", "SELECT n FROM s", swap, "second"},
		{"linearizable", "SELECT n FROM s", []string{"ALTER STREAM s ADD COLUMN m int"}, "first"},
		{"linearizable", "SELECT * FROM s", []string{"ALTER STREAM s ADD COLUMN m int"}, "(SQLSTATE 0A000)"},
	} {
		t.Run(c.level, func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				s := serve(t, 3)
				exec(t, s.connect(0), "CREATE STREAM s (n text)", "CLAIM STREAM s", "INSERT INTO s VALUES ('first')", "RELEASE STREAM s",
					"CREATE STREAM next (m int, n text)", "CLAIM STREAM next", "INSERT INTO next VALUES (0, 'second')", "RELEASE STREAM next")
				writer := slices.IndexFunc(s.nodes.Nodes, func(n *enginetest.Node) bool { return n.Engine.HasClaim(replication.SystemStream) })
				lagging := (writer + 1) % 3
				reader := s.connect(lagging)
				exec(t, reader, "SET read_consistency = '"+c.level+"'", "PREPARE q AS "+c.query)
				s.nodes.Lose(func(e replication.Envelope) bool {
					_, appends := e.Msg.(replication.Append)
					return appends && e.Stream == replication.SystemStream && e.To == s.nodes.Nodes[lagging].Peer.ID
				})
				exec(t, s.connect(writer), c.change...)
				time.Sleep(10 * time.Millisecond)
				switch r := reader.PgConn().ExecPrepared(t.Context(), "q", nil, nil, nil).Read(); {
				case r.Err != nil && strings.HasSuffix(r.Err.Error(), c.want):
				case r.Err != nil || len(r.Rows) != 1 || string(r.Rows[0][0]) != c.want:
					t.Errorf("%s after %q returns %q, %v, want %s", c.query, c.change, r.Rows, r.Err, c.want)
				}
			})
		})
	}
}

// Statements other than queries of the stream must also know an append whose commit has not reached their node.
func TestLaggingNodeFindsEnd(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		writer, other := s.connect(0), s.connect(1)
		exec(t, writer, "CREATE STREAM s (n int)", "CLAIM STREAM s")
		exec(t, other, "TABLE s")
		s.nodes.Lose(func(e replication.Envelope) bool {
			_, appends := e.Msg.(replication.Append)
			return appends && e.Stream != replication.SystemStream && e.To == s.nodes.Nodes[1].Peer.ID
		})
		want := func(n int, query string) {
			var got int
			if err := other.QueryRow(t.Context(), query).Scan(&got); err != nil || got != n {
				t.Errorf("%s returns %d, %v, want %d", query, got, err, n)
			}
		}
		exec(t, writer, "INSERT INTO s VALUES (1)")
		want(1, "SELECT tail_entry_id FROM walle.streams WHERE name = 's'")
		exec(t, writer, "INSERT INTO s VALUES (2)")
		exec(t, other, "TRIM STREAM s BEFORE now()")
		want(0, "SELECT count(*) FROM s")
	})
}
