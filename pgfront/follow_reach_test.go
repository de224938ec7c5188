package pgfront_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/pgfront"
	"github.com/walle-log/walle/replication"
)

// heard is what a follower has been sent in some time.
type heard struct {
	beats          bool
	warnings, news int
}

// beginFollowing sends a statement, and returns a function that listens for a time.
func beginFollowing(t *testing.T, conn *pgx.Conn, text string) (listen func(time.Duration) heard) {
	wire, err := conn.PgConn().Hijack()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { wire.Conn.Close() })
	wire.Frontend.Send(&pgproto3.Query{String: text})
	if err := wire.Frontend.Flush(); err != nil {
		t.Fatal(err)
	}
	return func(d time.Duration) (h heard) {
		err := wire.Conn.SetReadDeadline(time.Now().Add(d))
		for err == nil {
			var m pgproto3.BackendMessage
			m, err = wire.Frontend.Receive()
			switch m := m.(type) {
			case *pgproto3.DataRow, *pgproto3.CopyData, *pgproto3.NotificationResponse:
				h.news++
			case *pgproto3.ParameterStatus:
				h.beats = true
			case *pgproto3.NoticeResponse:
				if m.Severity == "WARNING" && strings.HasSuffix(m.Message, `a majority of stream "s"`) {
					h.warnings++
				}
			case *pgproto3.ErrorResponse:
				t.Fatal(pgconn.ErrorResponseToPgError(m))
			}
		}
		return h
	}
}

// A follower must be able to tell a node that is cut off from an idle stream, and must go on when the node is back.
func TestFollowerIsCutOff(t *testing.T) {
	const beat = "SET heartbeat_interval = '700ms'; "
	for _, text := range []string{
		beat + "TAIL STREAM s", beat + "COPY (SELECT data FROM tail('s') UNION ALL SELECT data FROM tail('s') WHERE data = 'none') TO STDOUT",
		"TAIL STREAM s", "LISTEN s",
	} {
		t.Run(text, func(t *testing.T) { testCutOff(t, text, strings.HasPrefix(text, beat)) })
	}
}

func testCutOff(t *testing.T, text string, beats bool) {
	enginetest.Run(t, func(t *testing.T) {
		var cut atomic.Bool
		nodes := enginetest.New(t, 3)
		n3 := nodes.Nodes[2].Peer.ID
		nodes.Lose(func(e replication.Envelope) bool { return cut.Load() && (e.From == n3) != (e.To == n3) })
		s := serveNodes(t, nodes, func(c *pgfront.Config) {
			c.Alive = func(n replication.NodeID) bool { return !cut.Load() || (n == n3) == (c.Node == "n3") }
		})
		writer := s.connect(0)
		exec(t, writer, "CREATE STREAM s", "CLAIM STREAM s")
		listen := beginFollowing(t, s.connect(2), text)
		expect := func(when string, want heard) {
			if got := listen(11 * time.Second); got != want {
				t.Errorf("%s, the follower hears %+v, want %+v", when, got, want)
			}
		}
		expect("at first", heard{beats: beats})
		cut.Store(true)
		exec(t, writer, "INSERT INTO s VALUES ('1')")
		expect("while it is cut off", heard{warnings: 1})
		cut.Store(false)
		expect("afterwards", heard{beats: beats, news: 1})
	})
}

// Frequent heartbeats must not delay the entries of a writer that does not reach the follower's node.
func TestFollowerOutOfWritersReach(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		writer := s.connect(0)
		exec(t, writer, "CREATE STREAM s", "CLAIM STREAM s")
		listen := beginFollowing(t, s.connect(2), "SET heartbeat_interval = '250ms'; TAIL STREAM s")
		listen(2 * time.Second)
		n2 := s.nodes.Nodes[1].Peer.ID
		s.nodes.Lose(func(e replication.Envelope) bool { return e.From != e.To && e.From != n2 && e.To != n2 })
		for range 3 {
			exec(t, writer, "INSERT INTO s VALUES ('1')")
			if got := listen(3 * time.Second); got != (heard{beats: true, news: 1}) {
				t.Fatalf("the follower hears %+v", got)
			}
		}
	})
}
