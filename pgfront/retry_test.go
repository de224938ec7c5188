package pgfront_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
	"github.com/walle-log/walle/tools/longtest"
)

// severed is a transport that loses everything while it is cut.
type severed struct {
	node.Transport
	cut *atomic.Bool
}

func (s severed) Send(envelopes []replication.Envelope) {
	if !s.cut.Load() {
		s.Transport.Send(envelopes)
	}
}

// serveTuned is serve with engines that are configured by tune.
func serveTuned(t testing.TB, n int, tune func(node int, c *engine.Config)) *served {
	nodes := enginetest.New(t, n)
	for i, node := range nodes.Nodes {
		node.Tune = func(c *engine.Config) { tune(i, c) }
		node.Stop()
		node.Start()
	}
	return serveNodes(t, nodes)
}

// piped is a session that sends many statements at once.
type piped struct {
	t    *testing.T
	wire *pgconn.HijackedConn
}

func pipe(t *testing.T, conn *pgx.Conn) piped {
	t.Helper()
	wire, err := conn.PgConn().Hijack()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { wire.Conn.Close() })
	if err := wire.Conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	return piped{t, wire}
}

// run sends n statements without waiting for answers, each a transaction of its
// own, and demands that each ends as want: a command tag or a SQLSTATE.
func (p piped) run(want string, n int, statement func(i int) string) {
	p.t.Helper()
	for i := range n {
		p.wire.Frontend.Send(&pgproto3.Query{String: statement(i)})
	}
	p.ends(want, n)
}

// ends sends what is queued, and demands that n statements end as want.
func (p piped) ends(want string, n int) {
	p.t.Helper()
	sent := make(chan error, 1)
	go func() { sent <- p.wire.Frontend.Flush() }()
	outcome, wrong := "", 0
	for done := 0; done < n; {
		m, err := p.wire.Frontend.Receive()
		if err != nil {
			p.t.Fatalf("after %d of %d answers: %v", done, n, err)
		}
		switch m := m.(type) {
		case *pgproto3.CommandComplete:
			outcome = string(m.CommandTag)
		case *pgproto3.ErrorResponse:
			outcome = m.Code
		case *pgproto3.ReadyForQuery:
			done++
			if outcome != want && wrong == 0 {
				p.t.Errorf("statement %d of %d ended as %q, want %q", done, n, outcome, want)
				wrong++
			}
		}
	}
	if err := <-sent; err != nil {
		p.t.Fatal(err)
	}
}

// one is run for a single statement.
func (p piped) one(want, statement string) {
	p.t.Helper()
	p.run(want, 1, func(int) string { return statement })
}

func repeatOf(i int) string {
	return fmt.Sprintf("INSERT INTO s (entry_id, data) VALUES (%d, 'entry %d') ON CONFLICT DO NOTHING", i+1, i+1)
}

// A former leader sends its rows again at once, and another writer has taken some of their ids. The rows behind those
// must not be appended. After a plain 23505, or once the client has read the answers, they are.
func TestResentPipelineLeavesNoGap(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		conn, reader := s.connect(0), s.connect(0)
		exec(t, conn, "CREATE STREAM s", "CLAIM STREAM s", repeatOf(0), "INSERT INTO s (data) VALUES ('other')",
			"CREATE STREAM apart", "CLAIM STREAM apart")
		p := pipe(t, conn)
		send := func(statements ...string) {
			for _, text := range statements {
				p.wire.Frontend.Send(&pgproto3.Query{String: text})
			}
		}
		const plain = "INSERT INTO s (entry_id, data) VALUES "
		send(repeatOf(1), repeatOf(0), repeatOf(2), repeatOf(3), plain+"(3, 'plain')", "COPY s (entry_id, data) FROM STDIN")
		p.wire.Frontend.Send(&pgproto3.CopyData{Data: []byte("3\tcopied\n")})
		p.wire.Frontend.Send(&pgproto3.CopyDone{})
		send("INSERT INTO apart (entry_id, data) VALUES (1, 'a')", "INSERT INTO s (data) VALUES ('no id')")
		for _, want := range []string{"23505", "INSERT 0 0", "40001", "40001", "40001", "40001", "INSERT 0 1", "INSERT 0 1"} {
			p.ends(want, 1)
		}
		send(plain+"(3, 'late')", plain+"(4, 'next')")
		p.ends("23505", 1)
		p.ends("INSERT 0 1", 1)
		eventually(t, reader, "entry 1,other,no id,next", "SELECT string_agg(convert_from(data, 'UTF8'), ',') FROM s")
	})
}

// Entries that no majority has are not there for a client that sends them again,
// by INSERT or COPY. A hundred statements that are sent at once wait for them
// together: one after the other would take longer than the session may.
func TestRetryInDoubt(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		var cut atomic.Bool
		s := serveTuned(t, 3, func(node int, c *engine.Config) {
			if node == 0 {
				c.Transport = severed{c.Transport, &cut}
			}
		})
		exec(t, s.connect(0), "CREATE STREAM s")
		p := pipe(t, s.connect(0))
		p.one("CLAIM STREAM 1", "CLAIM STREAM s WITH (lease = '1min')")
		p.one("SET", "SET append_timeout = '1s'")
		cut.Store(true)
		const n = 100
		p.run("08007", n, repeatOf)
		p.run("08007", n, repeatOf)
		p.wire.Frontend.Send(&pgproto3.Query{String: "COPY s (entry_id, data) FROM STDIN"})
		p.wire.Frontend.Send(&pgproto3.CopyData{Data: []byte("7\tentry 7\n")})
		p.wire.Frontend.Send(&pgproto3.CopyDone{})
		p.ends("08007", 1)

		cut.Store(false)
		p.one("SET", "SET append_timeout = '30s'")
		p.run("INSERT 0 0", n, repeatOf)
		p.wire.Frontend.Send(&pgproto3.Query{String: "COPY s (entry_id, data) FROM STDIN"})
		p.wire.Frontend.Send(&pgproto3.CopyData{Data: []byte("7\tentry 7\n")})
		p.wire.Frontend.Send(&pgproto3.CopyDone{})
		p.ends("23505", 1)
		p.one("INSERT 0 1", repeatOf(n))
	})
}

// It is the same once the lease is over, and the name of the stream has to be asked
// for: what was never sent is 57P03, what is in doubt 08007.
func TestRetryWithoutLease(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		var cut atomic.Bool
		s := serveTuned(t, 3, func(node int, c *engine.Config) {
			if node == 0 {
				c.Transport = severed{c.Transport, &cut}
			}
		})
		exec(t, s.connect(0), "CREATE STREAM s")
		p := pipe(t, s.connect(0))
		p.one("CLAIM STREAM 1", "CLAIM STREAM s WITH (lease = '1s')")
		p.one("SET", "SET append_timeout = '1s'")
		cut.Store(true)
		p.one("57P03", "RENEW STREAM s")
		p.run("57P03", 100, repeatOf)
		cut.Store(false)
		p.one("RENEW STREAM 1", "RENEW STREAM s")
		p.one("INSERT 0 1", repeatOf(0))
		cut.Store(true)
		p.one("08007", repeatOf(1))
		p.one("57P03", "RENEW STREAM s")
		p.run("08007", 100, repeatOf)

		// Nor is it known after another claim, to this session.
		exec(t, s.connect(1), "CLAIM STREAM s WITH (lease = '1s')")
		cut.Store(false)
		p.run("08007", 2, func(int) string { return repeatOf(1) })
		p.one("CLAIM STREAM 1", "CLAIM STREAM s FORCE")
		p.one("INSERT 0 1", repeatOf(1))
	})
}

// What RENEW shows as the tail is there for ever: an entry in doubt is not.
func TestRenewInDoubt(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		var cut atomic.Bool
		s := serveTuned(t, 3, func(node int, c *engine.Config) {
			if node == 0 { // its appends get lost, its heartbeats do not
				c.Transport = withoutEntries{c.Transport, &cut}
			}
		})
		conn := s.connect(0)
		exec(t, conn, "CREATE STREAM s", "CLAIM STREAM s", "INSERT INTO s VALUES ('first')", "SET append_timeout = '100ms'")
		cut.Store(true)
		_, err := conn.Exec(t.Context(), "INSERT INTO s VALUES ('second')")
		wantError(t, "INSERT", err, "08007")
		exec(t, conn, "SET append_timeout = '30s'")
		var tail int64
		row := conn.QueryRow(t.Context(), "RENEW STREAM s")
		if err := row.Scan(nil, nil, nil, &tail, nil, nil); err != nil || tail != 1 {
			t.Errorf("the tail is %d, %v; want 1", tail, err)
		}
	})
}

// withoutEntries loses the messages that have entries, while it is cut.
type withoutEntries struct {
	node.Transport
	cut *atomic.Bool
}

func (w withoutEntries) Send(envelopes []replication.Envelope) {
	if w.cut.Load() {
		envelopes = slices.DeleteFunc(slices.Clone(envelopes), func(e replication.Envelope) bool {
			m, ok := e.Msg.(replication.Append)
			return ok && len(m.Entries) > 0
		})
	}
	w.Transport.Send(envelopes)
}

// Rows that repeat a long part of a stream are compared with it page by page, in
// one statement and in many, also on a node that has no replica.
func TestRetryReadsPages_Slow(t *testing.T) {
	longtest.Slow(t)
	enginetest.Run(t, func(t *testing.T) {
		var scans atomic.Int64
		s := serveTuned(t, 4, func(node int, c *engine.Config) {
			if node == 3 {
				c.Peers = countedPeers{c.Peers, &scans}
			}
		})
		exec(t, s.connect(3), "CREATE STREAM s WITH (members = '{n1,n2,n3}')")
		const n = 5000
		p := pipe(t, s.connect(3))
		p.one("CLAIM STREAM 1", "CLAIM STREAM s")
		p.one("INSERT 0 5000", "INSERT INTO s SELECT convert_to('entry ' || n, 'UTF8') FROM generate_series(1, 5000) n")
		scans.Store(0)
		p.one("INSERT 0 1", `INSERT INTO s (entry_id, data)
		SELECT n, convert_to('entry ' || n, 'UTF8') FROM generate_series(1, 5001) n ON CONFLICT DO NOTHING`)
		p.run("INSERT 0 0", n, repeatOf)
		if got := scans.Load(); got > n/50 {
			t.Errorf("%d scans of another node for two times %d rows", got, n)
		}
	})
}

// countedPeers counts the scans of other nodes.
type countedPeers struct {
	engine.Peers
	scans *atomic.Int64
}

func (p countedPeers) Scan(ctx context.Context, to replication.NodeID, req node.ScanRequest) (node.Scanner, error) {
	p.scans.Add(1)
	return p.Peers.Scan(ctx, to, req)
}
