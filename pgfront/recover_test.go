package pgfront_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/pgfront"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

// A healthy replica must not count as lost because its node is not connected at that moment, or is slow.
func TestRecoverWaitsForReplicas(t *testing.T) {
	t.Parallel()
	const recoverS, refused = "ALTER STREAM s RECOVER FROM n1", "55000 stream \"s\" has a majority of its replicas"
	t.Run("not connected", func(t *testing.T) {
		enginetest.Run(t, func(t *testing.T) {
			s := serve(t, 3, func(c *pgfront.Config) { c.Alive = func(replication.NodeID) bool { return false } })
			conn := s.connect(0)
			exec(t, conn, "CREATE STREAM s", "CLAIM STREAM s", "INSERT INTO s VALUES ('a')")
			if got := run(conn, recoverS); got != refused {
				t.Errorf("%q, want %q", got, refused)
			}
		})
	})
	t.Run("slow", func(t *testing.T) {
		enginetest.Run(t, func(t *testing.T) {
			missed := make(chan struct{})
			s := serve(t, 3, func(c *pgfront.Config) {
				c.Alive = func(replication.NodeID) bool {
					select {
					case missed <- struct{}{}:
					default:
					}
					return true
				}
			})
			conn := s.connect(0)
			exec(t, conn, "CREATE STREAM s WITH (members = '{n1,n3}')", "CLAIM STREAM s", "INSERT INTO s VALUES ('a')")
			s.nodes.Nodes[2].Stop()
			answer := make(chan string)
			go func() { answer <- run(conn, recoverS) }()
			got := ""
			select {
			case <-missed: // it has not answered in time
				s.nodes.Nodes[2].Start()
				got = <-answer
			case got = <-answer:
			}
			if got != refused {
				t.Errorf("%q, want %q", got, refused)
			}
		})
	})
}

// A former member may have the only full copy. It must not be given up because it is silent for a moment.
func TestRecoverWaitsForFormerMember_Slow(t *testing.T) {
	longtest.Slow(t)
	enginetest.Run(t, func(t *testing.T) {
		var down sync.Map
		alive := func(n replication.NodeID) bool { _, is := down.Load(n); return !is }
		s := serve(t, 5, func(c *pgfront.Config) { c.Alive = alive })
		stop := func(i int) {
			down.Store(s.nodes.Nodes[i].Peer.ID, true)
			s.nodes.Nodes[i].Stop()
		}
		conn := s.connect(0)
		exec(t, conn, "ALTER CLUSTER walle SET (catalog_replicas = 5)",
			"CREATE STREAM s WITH (members = '{n1,n2,n5}', lease = '1s')",
			"CLAIM STREAM s", "INSERT INTO s VALUES ('a')", "RELEASE STREAM s")
		eventually(t, conn, "3", "SELECT count(*)::text FROM walle.replicas WHERE stream = 's' AND commit = 1")
		stop(1)
		exec(t, conn, "ALTER STREAM s SET (members = '{n1,n2,n4}')")
		eventually(t, conn, "former", "SELECT coalesce(min(state), '') FROM walle.replicas WHERE stream = 's' AND node = 'n5'")
		stop(3)
		s.nodes.Nodes[4].Calls.HandleBytes("catalog/copies", func(context.Context, []byte) ([]byte, error) { return nil, context.DeadlineExceeded })
		if got, want := run(conn, "ALTER STREAM s RECOVER FROM n1"), `55000 former member "n5" does not answer`; got != want {
			t.Errorf("%q, want %q", got, want)
		}
	})
}

// A writer must be able to rely on all of a lease that is longer than its stream's while a member is down. That member
// may be the only survivor later, so a recovery has to wait for the lease.
func TestLongLeaseWithoutMember(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		conn := s.connect(0)
		exec(t, conn, "ALTER CLUSTER walle SET (catalog_replicas = 3)", "CREATE STREAM s WITH (lease = '1s')") // the first waits for the version
		s.nodes.Nodes[2].Stop()
		var valid int64
		if err := conn.QueryRow(t.Context(), "CLAIM STREAM s WITH (lease = '1h', renew = 'client')").Scan(nil, nil, nil, nil, nil, &valid); err != nil {
			t.Fatal(err)
		}
		if d, _ := s.catalogs[0].Snapshot().Stream("s"); valid < time.Minute.Milliseconds() || d.LeaseBound() != time.Hour {
			t.Errorf("valid_ms is %d, and a recovery would wait for %v", valid, d.LeaseBound())
		}
	})
}

// A recovery gives the ids of lost entries to new ones. A listener that was told of the lost ones must hear of the new.
func TestListenAfterRecovery_Slow(t *testing.T) {
	longtest.Slow(t)
	enginetest.Run(t, func(t *testing.T) {
		var down sync.Map
		alive := func(n replication.NodeID) bool { _, is := down.Load(n); return !is }
		s := serve(t, 5, func(c *pgfront.Config) { c.Alive = alive })
		conn, listener := s.connect(0), s.ear(t, 1)
		exec(t, conn, "ALTER CLUSTER walle SET (catalog_replicas = 5)",
			"CREATE STREAM s WITH (members = '{n3,n4,n5}', lease = '1s')", "CLAIM STREAM s", "INSERT INTO s VALUES ('kept')")
		eventually(t, conn, "3", "SELECT count(*)::text FROM walle.replicas WHERE stream = 's' AND commit = 1")
		exec(t, listener.Conn, "LISTEN s")
		survivor := s.nodes.Nodes[2].Peer.ID
		s.nodes.Lose(func(e replication.Envelope) bool { return e.To == survivor && e.Stream != replication.SystemStream })
		exec(t, conn, "INSERT INTO s SELECT 'lost' FROM generate_series(2, 9)", "RELEASE STREAM s")
		listener.until(9)
		for _, lost := range s.nodes.Nodes[3:] {
			down.Store(lost.Peer.ID, true)
			lost.Stop()
		}
		listener.told = nil
		s.nodes.Lose(func(replication.Envelope) bool { return false })
		exec(t, conn, "ALTER STREAM s RECOVER FROM n3")
		listener.until(1)
		exec(t, conn, "CLAIM STREAM s", "INSERT INTO s VALUES ('new')")
		listener.until(2)
	})
}
