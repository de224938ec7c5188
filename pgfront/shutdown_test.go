package pgfront_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
)

// TestShutdown: idle sessions are told, what is in flight is answered first, and
// streams are not given back: an idle program has not heard of it yet.
func TestShutdown(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 2)
		idle, tailing, other := s.connect(0), s.connect(0), s.connect(1)
		exec(t, idle, "CREATE STREAM s WITH (replicas = 2, lease = '1h')", "CLAIM STREAM s")
		ended := make(chan error, 1)
		go func() {
			_, err := tailing.Exec(context.Background(), "TAIL STREAM s FROM 1")
			ended <- err
		}()
		eventually(t, idle, "1", "SELECT count(*)::text FROM walle.sessions WHERE statement LIKE 'TAIL%'")
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		if err := s.servers[0].Shutdown(ctx); err != nil {
			t.Fatal(err)
		}
		wantError(t, "TAIL at shutdown", <-ended, "57P01")
		_, err := idle.Exec(t.Context(), "SELECT 1")
		wantError(t, "a statement after shutdown", err, "57P01")
		_, err = other.Exec(t.Context(), "CLAIM STREAM s NOWAIT")
		wantError(t, "claim of a stream whose holder's node has shut down", err, "55P03")
		if _, err := s.dial(s.dsn(0)); err == nil {
			t.Error("a session after shutdown")
		}
	})
}

// TestStopping: a client that connects while the last statements end is sent to
// another node.
func TestStopping(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		var cut atomic.Bool
		s := serveTuned(t, 2, func(node int, c *engine.Config) { c.Transport = severed{c.Transport, &cut} })
		conn, watcher := s.connect(0), s.connect(0)
		exec(t, conn, "CREATE STREAM s", "CLAIM STREAM s", "SET append_timeout = '3s'")
		cut.Store(true)
		appended := make(chan error, 1)
		go func() {
			_, err := conn.Exec(context.Background(), "INSERT INTO s VALUES ('x')")
			appended <- err
		}()
		eventually(t, watcher, "1", "SELECT count(*)::text FROM walle.sessions WHERE statement LIKE 'INSERT%'")
		stopped := make(chan error, 1)
		go func() { stopped <- s.servers[0].Shutdown(context.Background()) }()
		var err error
		for range 100 {
			var other *pgx.Conn
			if other, err = s.dial(s.dsn(0)); err != nil {
				break
			}
			other.Close(t.Context())
		}
		wantError(t, "a connection to a node that stops", err, "57P03")
		if <-appended == nil {
			t.Error("an append without a majority was acknowledged")
		}
		if err := <-stopped; err != nil {
			t.Error(err)
		}
	})
}

// TestShutdownAwaitsAppends: an append in flight gets the whole drain time to find its majority, and no longer.
func TestShutdownAwaitsAppends(t *testing.T) {
	for _, outage := range []time.Duration{7 * time.Second, time.Minute} {
		t.Run(outage.String(), func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) { testShutdownAmidOutage(t, outage) })
		})
	}
}

func testShutdownAmidOutage(t *testing.T, outage time.Duration) {
	var cut atomic.Bool
	s := serveTuned(t, 2, func(node int, c *engine.Config) { c.Transport = severed{c.Transport, &cut} })
	conn, watcher := s.connect(0), s.connect(0)
	exec(t, conn, "CREATE STREAM s WITH (lease = '1h')", "CLAIM STREAM s", "SET append_timeout = '1h'")
	cut.Store(true)
	appended := make(chan error, 1)
	go func() {
		_, err := conn.Exec(context.Background(), "INSERT INTO s VALUES ('x')")
		appended <- err
	}()
	eventually(t, watcher, "1", "SELECT count(*)::text FROM walle.sessions WHERE in_flight = 1")
	stopped := s.stopping(0, 20*time.Second)
	defer time.AfterFunc(outage, func() { cut.Store(false) }).Stop()
	if err := <-appended; outage == time.Minute {
		wantError(t, "an append that outlasts the drain time", err, "08007")
	} else if err != nil {
		t.Errorf("an append that was in flight: %v", err)
	}
	if err := <-stopped; err != nil {
		t.Error(err)
	}
}

// TestShutdownGivesUpAppends: no kind of append keeps a node from stopping, however long its append_timeout is.
func TestShutdownGivesUpAppends(t *testing.T) {
	appends := map[string][]pgproto3.FrontendMessage{
		"insert": {&pgproto3.Query{String: "INSERT INTO s VALUES (2)"}},
		"commit": {&pgproto3.Query{String: "BEGIN; INSERT INTO s VALUES (2); COMMIT"}},
		"copy":   copyIn("s", "2\n"),
	}
	streams := map[string][]string{
		"claimed": {"CREATE STREAM s (n int) WITH (lease = '1h')", "CLAIM STREAM s"},
		"shared":  {"CREATE STREAM s (n int) WITH (writers = 'any', lease = '1h')"},
	}
	for how, messages := range appends {
		for kind, create := range streams {
			t.Run(how+"_"+kind, func(t *testing.T) {
				enginetest.Run(t, func(t *testing.T) { testShutdownGivesUp(t, create, messages) })
			})
		}
	}
}

func testShutdownGivesUp(t *testing.T, create []string, messages []pgproto3.FrontendMessage) {
	var cut atomic.Bool
	s := serveTuned(t, 2, func(node int, c *engine.Config) { c.Transport = severed{c.Transport, &cut} })
	conn := s.connect(0)
	exec(t, conn, create...)
	exec(t, conn, "INSERT INTO s VALUES (1)", "SET append_timeout = '10min'")
	cut.Store(true)
	frontend := conn.PgConn().Frontend()
	for _, m := range messages {
		frontend.Send(m)
	}
	if err := frontend.Flush(); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Second) // of the bubble's clock, so the append is in flight afterwards
	const drain = 3 * time.Second
	began := time.Now()
	if err := <-s.stopping(0, drain); err != nil {
		t.Error(err)
	}
	if took := time.Since(began); took > drain+3*time.Second {
		t.Errorf("the shutdown took %v", took)
	}
	for {
		m, err := frontend.Receive()
		if err != nil {
			t.Fatalf("the client got no error message: %v", err)
		}
		if told, ok := m.(*pgproto3.ErrorResponse); ok {
			wantError(t, "an append that outlasts the drain time", pgconn.ErrorResponseToPgError(told), "08007")
			return
		}
	}
}

// stopping starts to shut a node down, and returns once it lets no client in.
func (s *served) stopping(node int, timeout time.Duration) (ended chan error) {
	s.t.Helper()
	ended = make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		ended <- s.servers[node].Shutdown(ctx)
	}()
	for {
		other, err := s.dial(s.dsn(node))
		if err != nil {
			wantError(s.t, "a connection to a node that stops", err, "57P03")
			return ended
		}
		other.Close(s.t.Context())
	}
}

// TestDrain: a node that is told to stop lets statements and transactions end, and
// does not wait for a session that waits for news.
func TestDrain(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		writer := s.connect(0)
		exec(t, writer, "CREATE STREAM s WITH (lease = '1h')", "CLAIM STREAM s", "BEGIN", "INSERT INTO s VALUES ('a')")
		start := func(text string) chan error {
			conn, ended := s.connect(0), make(chan error, 1)
			go func() {
				_, err := conn.Exec(context.Background(), text)
				ended <- err
			}()
			eventually(t, writer, "1", "SELECT count(*)::text FROM walle.sessions WHERE state = 'active' AND statement = '"+text+"'")
			return ended
		}
		tail, claim, running := start("TAIL STREAM s FROM 1"), start("CLAIM STREAM s"), start("SELECT pg_sleep(1)")
		stopped := s.stopping(0, time.Minute)
		wantError(t, "TAIL on a node that stops", <-tail, "57P01")
		wantError(t, "CLAIM on a node that stops", <-claim, "57P01")
		exec(t, writer, "INSERT INTO s VALUES ('b')", "COMMIT")
		_, err := writer.Exec(t.Context(), "SELECT 1")
		wantError(t, "a statement after the last transaction", err, "57P01")
		if err := <-running; err != nil {
			t.Errorf("a SELECT that was running: %v", err)
		}
		if err := <-stopped; err != nil {
			t.Error(err)
		}
	})
}

// TestDrainEnds: what does not end in time is cancelled.
func TestDrainEnds(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		idle, busy := s.connect(0), s.connect(0)
		exec(t, idle, "BEGIN")
		running := make(chan error, 1)
		go func() {
			_, err := busy.Exec(context.Background(), "SELECT pg_sleep(600)")
			running <- err
		}()
		eventually(t, idle, "1", "SELECT count(*)::text FROM walle.sessions WHERE statement LIKE '%(600)'")
		stopped := s.stopping(0, 100*time.Millisecond)
		wantError(t, "a long SELECT", <-running, "57P01")
		if err := <-stopped; err != nil {
			t.Error(err)
		}
		_, err := idle.Exec(t.Context(), "COMMIT")
		wantError(t, "COMMIT too late", err, "57P01")
	})
}
