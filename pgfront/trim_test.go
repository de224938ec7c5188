package pgfront_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/clock"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication/node"
)

// disputedClock is so far ahead of another node's, and no majority decides.
type disputedClock struct {
	node.Clock
	ahead atomic.Int64
}

func (*disputedClock) EnsureCompared(context.Context) {}
func (*disputedClock) ExpiryTime() time.Time          { return time.Time{} }
func (*disputedClock) Jump() clock.Jump               { return clock.Jump{} }
func (*disputedClock) Slew() clock.Slew               { return clock.Slew{} }
func (*disputedClock) Spare(cutoff int64) int64       { return cutoff }
func (*disputedClock) Correct(wall int64) int64       { return wall }
func (c *disputedClock) Doubt() time.Duration         { return time.Duration(c.ahead.Load()) }

// TestTrimWithDisputedClock: now() of a node that may be years ahead must not choose the entries to delete.
func TestTrimWithDisputedClock(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		nodes, clock := enginetest.New(t, 1), new(disputedClock)
		n := nodes.Nodes[0]
		n.Tune = func(c *engine.Config) { clock.Clock, c.Clock = c.Clock, clock }
		n.Stop()
		n.Start()
		conn := serveNodes(t, nodes).connect(0)
		exec(t, conn, "CREATE STREAM s", "CLAIM STREAM s", "INSERT INTO s (data) VALUES ('a')")
		const trim = "TRIM STREAM s BEFORE now() + interval '1 hour'"
		clock.ahead.Store(int64(24 * time.Hour))
		_, err := conn.Exec(t.Context(), trim)
		wantError(t, "a trim by a clock that is in doubt", err, "57P03")
		eventually(t, conn, "1", "SELECT count(*)::text FROM s")

		clock.ahead.Store(int64(time.Second))
		exec(t, conn, trim)
		eventually(t, conn, "0", "SELECT count(*)::text FROM s")
	})
}

// TestTrimOfReplacedStream: a bound that was read from one stream must not trim the next stream with that name.
func TestTrimOfReplacedStream(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		admin, trimmer := s.connect(0), s.connect(0)
		for _, name := range []string{"s", "next"} {
			exec(t, admin, "CREATE STREAM "+name, "CLAIM STREAM "+name, "INSERT INTO "+name+" (data) VALUES ('a'), ('b')")
		}
		const trim = `TRIM STREAM s TO (SELECT max(entry_id) * length(set_config('application_name', 't', false)) FROM s)
		* (SELECT 1 FROM pg_sleep(5))`
		trimmed := make(chan error, 1)
		go func() {
			_, err := trimmer.Exec(t.Context(), trim)
			trimmed <- err
		}()
		eventually(t, admin, "1", "SELECT count(*)::text FROM walle.sessions WHERE application_name = 't'")
		exec(t, admin, "ALTER STREAM s RENAME TO previous", "ALTER STREAM next RENAME TO s")
		wantError(t, "a trim of a stream that was replaced", <-trimmed, "40001")
		eventually(t, admin, "2 2", "SELECT (SELECT count(*) FROM s) || ' ' || (SELECT count(*) FROM previous)")

		exec(t, trimmer, trim)
		eventually(t, admin, "1", "SELECT count(*)::text FROM s")
	})
}

// A node that has heard of a trim may not have heard of the appends before it, so it asks a majority at once. If that
// fails, a recent read shows the stream as it was before the trim, for as long as it can.
func TestUnconfirmedTrim(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		writer, reader := s.connect(0), s.connect(2)
		for _, name := range []string{"checked", "unchecked"} {
			exec(t, writer, "CREATE STREAM "+name, "CLAIM STREAM "+name, "INSERT INTO "+name+" (data) VALUES ('a'), ('b')")
			eventually(t, reader, "2", "SELECT count(*)::text FROM "+name)
			time.Sleep(time.Second)
			exec(t, writer, "TRIM STREAM "+name+" TO 2")
		}
		time.Sleep(10 * time.Millisecond)
		s.nodes.Nodes[0].Stop()
		s.nodes.Nodes[1].Stop()

		exec(t, reader, "SET read_consistency = 'recent'")
		eventually(t, reader, "1", "SELECT count(data)::text FROM checked")
		eventually(t, reader, "2", "SELECT sum(length(data))::text FROM unchecked")
		time.Sleep(enginetest.Grace)
		exec(t, reader, "TABLE checked", "SELECT FROM unchecked WHERE entry_id >= 2", "SELECT FROM tail('unchecked', 2) LIMIT 1")
		for _, sql := range []string{"TABLE unchecked", "SELECT count(*) FROM unchecked"} {
			_, err := reader.Exec(t.Context(), sql)
			wantError(t, sql, err, "57P03")
		}
	})
}
