package pgfront_test

import (
	"testing"
	"time"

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
