package pgfront_test

import (
	"cmp"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/engine/enginetest"
)

// TestHeartbeat: a client that follows an idle stream hears that the node and
// the way to it live, between whole rows, in TAIL as in COPY.
func TestHeartbeat(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		writer := s.connect(0)
		exec(t, writer, "CREATE STREAM s", "CLAIM STREAM s", "INSERT INTO s (data) VALUES ('1'), ('2')")
		for _, statement := range []string{"TAIL STREAM s FROM 2", "COPY (TAIL STREAM s FROM 2) TO STDOUT"} {
			conn := s.connect(0)
			exec(t, conn, "SET heartbeat_interval = '5ms'")
			wire, err := conn.PgConn().Hijack()
			if err != nil {
				t.Fatal(err)
			}
			defer wire.Conn.Close()
			wire.Frontend.Send(&pgproto3.Query{String: statement})
			if err := wire.Frontend.Flush(); err != nil {
				t.Fatal(err)
			}
			rows := 0
			for beats := 0; beats < 3 || rows < 2; {
				m, err := wire.Frontend.Receive()
				if err != nil {
					t.Fatal(err)
				}
				switch m := m.(type) {
				case *pgproto3.DataRow, *pgproto3.CopyData:
					rows++
				case *pgproto3.ParameterStatus:
					if m.Name != "walle.heartbeat" || m.Value != "2" && rows < 2 {
						t.Fatalf("%s: told of %s = %s", statement, m.Name, m.Value)
					}
					beats++
					if beats == 3 && rows == 1 {
						exec(t, writer, "INSERT INTO s (data) VALUES ('3')")
					}
				case *pgproto3.ErrorResponse:
					t.Fatal(m.Message)
				}
			}
			exec(t, writer, "DROP STREAM s", "CREATE STREAM s", "CLAIM STREAM s", "INSERT INTO s (data) VALUES ('1'), ('2')")
		}
	})
}

// appendSteadily appends an entry to s every two milliseconds, until stop is called.
func appendSteadily(t *testing.T, writer *pgx.Conn) (stop func()) {
	var stopped atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		for range 2000 {
			time.Sleep(2 * time.Millisecond)
			if stopped.Load() {
				return
			}
			if failure := run(writer, "INSERT INTO s (data) VALUES ('noise')"); failure != "" {
				t.Error(failure)
			}
		}
	})
	return func() { stopped.Store(true); running.Wait() }
}

// filteredTails drop all entries of appendSteadily.
var filteredTails = []string{
	"SELECT entry_id FROM tail('s') WHERE data = 'wanted'",
	"SELECT entry_id FROM (SELECT * FROM tail('s') UNION ALL SELECT * FROM tail('s')) t WHERE data = 'wanted'",
	"SELECT entry_id FROM walle.read('s', continuous => true, wait => '1h') WHERE data = 'wanted'",
}

// Entries that a query drops must not put off its heartbeats.
func TestHeartbeatOfFilteredTail(t *testing.T) {
	for _, query := range filteredTails {
		runCase(t, query, func(t *testing.T) {
			s := serve(t, 1)
			writer, reader := s.connect(0), s.connect(0)
			exec(t, writer, "CREATE STREAM s", "CLAIM STREAM s")
			exec(t, reader, "SET heartbeat_interval = '50ms'")
			defer appendSteadily(t, writer)()
			listen := beginFollowing(t, reader, query)
			for range 3 {
				if got := listen(60 * time.Millisecond); got != (heard{beats: true}) {
					t.Errorf("the follower has heard %+v", got)
				}
			}
		})
	}
}

// A tail that works through a long history must not tell of an entry whose row is still to come.
func TestHeartbeatIsNotAhead(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		const wanted = 301
		s := serve(t, 1)
		writer, reader := s.connect(0), s.connect(0)
		exec(t, writer, "CREATE STREAM s (pad text)", "CLAIM STREAM s",
			"INSERT INTO s SELECT repeat('x', 20000) FROM generate_series(1, 300)", "INSERT INTO s VALUES ('wanted')")
		exec(t, reader, "SET heartbeat_interval = '50ms'")
		front := reader.PgConn().Frontend()
		front.Send(&pgproto3.Query{String: "SELECT entry_id FROM tail('s', 1) WHERE pg_sleep(0.01)::text || pad = 'wanted'"})
		if err := front.Flush(); err != nil {
			t.Fatal(err)
		}
		defer reader.PgConn().Conn().Close()
		for beats, hasRow := 0, false; ; {
			m, err := front.Receive()
			if err != nil {
				t.Fatal(err)
			}
			switch m := m.(type) {
			case *pgproto3.ErrorResponse:
				t.Fatal(m.Message)
			case *pgproto3.DataRow:
				hasRow = true
			case *pgproto3.ParameterStatus:
				if told, _ := strconv.Atoi(m.Value); told == 0 || hasRow != (told == wanted) || hasRow && beats == 0 {
					t.Fatalf("heartbeat %d is %q; the row has come: %v", beats+1, m.Value, hasRow)
				}
				beats++
				if hasRow {
					return
				}
			}
		}
	})
}

func TestHeartbeatWithoutReplica(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 2)
		writer, reader := s.connect(0), s.connect(1)
		exec(t, writer, "CREATE STREAM s WITH (members = '{n1}')", "CLAIM STREAM s")
		exec(t, reader, "SET heartbeat_interval = '50ms'", "SET statement_timeout = '200ms'")
		for _, want := range []string{"1", "2"} {
			exec(t, writer, "INSERT INTO s (data) VALUES ('a')")
			run(reader, "TAIL STREAM s")
			if got := reader.PgConn().ParameterStatus("walle.heartbeat"); got != want {
				t.Errorf("the heartbeat is %q, want %q", got, want)
			}
		}
	})
}

// New entries must not keep a FETCH beyond fetch_timeout, and the next FETCH must go on from there.
func TestFetchOfBusyTail(t *testing.T) {
	for _, query := range filteredTails {
		runCase(t, query, func(t *testing.T) {
			s := serve(t, 1)
			writer, reader := s.connect(0), s.connect(0)
			exec(t, writer, "CREATE STREAM s", "CLAIM STREAM s")
			exec(t, reader, "SET fetch_timeout = '50ms'", "BEGIN", "DECLARE c CURSOR FOR "+query)
			stop, began := appendSteadily(t, writer), time.Now()
			exec(t, reader, "FETCH 1 FROM c")
			if took := time.Since(began); took > 100*time.Millisecond { // by the clock of the bubble
				t.Errorf("FETCH has taken %v", took)
			}
			stop()
			var want, got int
			err := writer.QueryRow(t.Context(), "INSERT INTO s (data) VALUES ('wanted') RETURNING entry_id").Scan(&want)
			if err := cmp.Or(err, reader.QueryRow(t.Context(), "FETCH 1 FROM c").Scan(&got)); err != nil || got != want {
				t.Errorf("entry %d, want %d: %v", got, want, err)
			}
		})
	}
}

// With a batch interval, a follower must get new entries in few batches, and none later than by that interval.
func TestBatchInterval(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		const entries, every, interval = 30, 10 * time.Millisecond, 100 * time.Millisecond
		s := serve(t, 1)
		writer, reader := s.connect(0), s.connect(0)
		exec(t, writer, "CREATE STREAM s", "CLAIM STREAM s")
		exec(t, reader, "SET walle_client.batch_interval = '100ms'")
		arrivals := make(chan time.Time, entries)
		go func() {
			defer close(arrivals)
			rows, _ := reader.Query(t.Context(), "SELECT entry_id FROM tail('s', 1) LIMIT $1", entries)
			for rows.Next() {
				arrivals <- time.Now()
			}
		}()
		var commits []time.Time
		for range entries {
			<-time.After(every)
			exec(t, writer, "INSERT INTO s (data) VALUES ('x')")
			commits = append(commits, time.Now())
		}
		batches := map[time.Time]bool{}
		for at := range arrivals {
			if delay := at.Sub(commits[0]); delay > interval {
				t.Errorf("an entry has taken %v", delay)
			}
			batches[at], commits = true, commits[1:]
		}
		if len(commits) > 0 || len(batches) > 5 {
			t.Errorf("%d batches, and %d entries are missing", len(batches), len(commits))
		}
	})
}
