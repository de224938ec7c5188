package pgfront_test

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

// A stream that is created while a node is long absent lacks a replica, and its creator is told.
func TestCreateWarnsOfFewMembers_Slow(t *testing.T) {
	longtest.Slow(t)
	enginetest.Run(t, func(t *testing.T) {
		nodes := enginetest.New(t, 3)
		absent := nodes.Nodes[2].Peer.ID
		s := &served{t: t, nodes: nodes, repairAfter: time.Nanosecond, alive: func(n replication.NodeID) bool { return n != absent }}
		for _, node := range nodes.Nodes {
			s.open(node, foundersOf(nodes))
		}
		var warnings []*pgconn.Notice
		conn := s.connect(0, func(c *pgx.ConnConfig) {
			c.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
				if n.Severity == "WARNING" {
					warnings = append(warnings, n)
				}
			}
		})
		for end := time.Now().Add(time.Minute); len(warnings) == 0; { // until n1 has noticed the absence
			if time.Now().After(end) {
				t.Fatal("there is no warning")
			}
			exec(t, conn, "DROP STREAM IF EXISTS s", "CREATE STREAM s")
		}
		if w := warnings[0]; w.Message != `stream "s" has only 2 of its 3 replicas` || w.Detail == "" || w.Hint == "" {
			t.Errorf("the warning is %+v", w)
		}
		exec(t, conn, "CREATE STREAM whole WITH (replicas = 2)")
		if len(warnings) != 1 {
			t.Errorf("a stream with all its replicas causes %+v", warnings[1])
		}
	})
}
