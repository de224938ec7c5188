package pgfront_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// laggingReader returns a session that has run some statements, and whose node has then missed a change of stream s.
func laggingReader(t *testing.T, before []string, change ...string) *pgx.Conn {
	_, reader := laggingCluster(t, before, change...)
	return reader
}

func laggingCluster(t *testing.T, before []string, change ...string) (*served, *pgx.Conn) {
	s := serve(t, 3)
	exec(t, s.connect(0), "CREATE STREAM s (n text, o int)", "CLAIM STREAM s", "INSERT INTO s VALUES ('first')", "RELEASE STREAM s",
		"CREATE STREAM next (m int, n text)", "CLAIM STREAM next", "INSERT INTO next VALUES (0, 'second')", "RELEASE STREAM next")
	writer := slices.IndexFunc(s.nodes.Nodes, func(n *enginetest.Node) bool { return n.Engine.HasClaim(replication.SystemStream) })
	lagging := (writer + 1) % 3
	reader := s.connect(lagging)
	exec(t, reader, before...)
	s.nodes.Lose(func(e replication.Envelope) bool {
		_, appends := e.Msg.(replication.Append)
		return appends && e.Stream == replication.SystemStream && e.To == s.nodes.Nodes[lagging].Peer.ID
	})
	exec(t, s.connect(writer), change...)
	time.Sleep(10 * time.Millisecond)
	return s, reader
}

// However a client asks, a new statement must have the columns that another node has acknowledged.
func TestLaggingNodeFindsColumns(t *testing.T) {
	const all = "SELECT * FROM s WHERE entry_id = 1"
	names := func(r *pgconn.ResultReader) (list string, err error) {
		for _, f := range r.FieldDescriptions() {
			list += "," + f.Name
		}
		_, err = r.Close()
		return list, err
	}
	type way func(context.Context, *pgconn.PgConn) (string, error)
	simple := func(text string) way {
		return func(ctx context.Context, c *pgconn.PgConn) (list string, _ error) {
			results := c.Exec(ctx, text)
			for results.NextResult() {
				list, _ = names(results.ResultReader()) // Close returns the error too
			}
			return list, results.Close()
		}
	}
	prepared := func(name string) way {
		return func(ctx context.Context, c *pgconn.PgConn) (string, error) {
			told, err := c.Prepare(ctx, name, all, nil)
			if err != nil {
				return "", err
			}
			return names(c.ExecPrepared(ctx, name, nil, nil, make([]int16, len(told.Fields))))
		}
	}
	ways := map[string]way{
		"simple": simple(all), "no rows": simple("TABLE s LIMIT 0"), "named": prepared("q"), "described": prepared(""),
		"PREPARE":    simple("PREPARE q AS " + all + "; EXECUTE q"),
		"cursor":     simple("BEGIN; DECLARE c CURSOR FOR " + all + "; FETCH c"),
		"repeatable": simple("BEGIN ISOLATION LEVEL REPEATABLE READ; " + all),
		"unnamed": func(ctx context.Context, c *pgconn.PgConn) (string, error) {
			return names(c.ExecParams(ctx, all, nil, nil, nil, nil))
		},
		"COPY": func(ctx context.Context, c *pgconn.PgConn) (string, error) {
			var out strings.Builder
			_, err := c.CopyTo(ctx, &out, "COPY ("+all+") TO STDOUT (FORMAT csv, HEADER)")
			return strings.Split(out.String(), "\n")[0], err
		},
	}
	for change, want := range map[string]string{"ADD COLUMN m int": ",n,o,m", "RENAME COLUMN o TO m": ",n,m", "DROP COLUMN o": ",n"} {
		for name, read := range ways {
			t.Run(change+"/"+name, func(t *testing.T) {
				enginetest.Run(t, func(t *testing.T) {
					reader := laggingReader(t, []string{all, all, all}, "ALTER STREAM s "+change) // the session keeps that plan
					if got, err := read(t.Context(), reader.PgConn()); err != nil || !strings.HasSuffix(got, want) {
						t.Errorf("the columns are %q, %v", got, err)
					}
				})
			})
		}
	}
}

// An INSERT that is planned again must copy the new column, and only once.
func TestLaggingNodeCopiesColumns(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := laggingReader(t, []string{"CREATE TABLE copies (doc jsonb)"}, "ALTER STREAM s ADD COLUMN m int")
		exec(t, conn, "INSERT INTO copies SELECT to_jsonb(s) FROM s RETURNING doc")
		eventually(t, conn, "{t}", "SELECT array_agg(doc ? 'm')::text FROM copies")
	})
}

// A row type must have the new column, although the statement reads nothing of its table.
func TestLaggingNodeFindsRowType(t *testing.T) {
	const row = `jsonb_populate_record(NULL::t, '{"n": 2, "m": 7}')`
	const insert = "INSERT INTO t SELECT * FROM " + row + " RETURNING n"
	for name, c := range map[string]struct{ before, text, want, stored string }{
		"query":    {"SELECT", "SELECT r::text FROM " + row + " r", "(2,7)", "0"},
		"insert":   {"SELECT", insert, "2", "1"},
		"prepared": {"PREPARE p AS " + insert, "EXECUTE p", "2", "1"},
		"recent":   {"SET read_consistency = recent", insert, "2", "1"},
	} {
		t.Run(name, func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				conn := laggingReader(t, []string{"CREATE TABLE t (n int)", c.before}, "INSERT INTO t VALUES (1)", "ALTER TABLE t ADD m int")
				r := conn.PgConn().ExecParams(t.Context(), c.text, nil, nil, nil, nil).Read()
				if r.Err != nil || string(r.Rows[0][0]) != c.want {
					t.Errorf("it returns %q, %v", r.Rows, r.Err)
				}
				eventually(t, conn, c.stored, "SELECT count(*)::text FROM t WHERE m = 7")
			})
		})
	}
}

// RETURNING must show a new column wherever it shows the whole row, and the row must be appended once.
func TestLaggingNodeReturnsColumns(t *testing.T) {
	for returning, want := range map[string]string{"*": "7", "t.*": "7", "to_json(t)": `{"n":2,"m":7}`} {
		t.Run(returning, func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				conn := laggingReader(t, []string{"CREATE TABLE t (n int)"}, "INSERT INTO t VALUES (1)", "ALTER TABLE t ADD COLUMN m int DEFAULT 7")
				r := conn.PgConn().ExecParams(t.Context(), "INSERT INTO t VALUES (2) RETURNING "+returning, nil, nil, nil, nil).Read()
				if r.Err != nil || string(r.Rows[0][len(r.Rows[0])-1]) != want {
					t.Errorf("it returns %q, %v", r.Rows, r.Err)
				}
				eventually(t, conn, "{1,2}", "SELECT array_agg(n)::text FROM t")
			})
		})
	}
}

// A prepared query on a node that has missed a change must behave as on any other node.
func TestLaggingNodePlansAgain(t *testing.T) {
	swap := []string{"ALTER STREAM s RENAME TO old", "ALTER STREAM next RENAME TO s"}
	for _, c := range []struct {
		level, query string
		change       []string
		want         string // the value, or the end of the error
	}{
		{"default", "SELECT n FROM s", swap, "second"},
		{"default", "SELECT n FROM s", []string{"ALTER STREAM s ADD COLUMN m int"}, "first"},
		{"default", "SELECT * FROM s", []string{"ALTER STREAM s ADD COLUMN m int"}, "(SQLSTATE 0A000)"},
		{"default", "SELECT n FROM s", []string{"ALTER STREAM s RENAME COLUMN n TO m"}, "(SQLSTATE 42703)"},
		{"linearizable", "SELECT n FROM s", swap, "second"},
		{"linearizable", "SELECT n FROM s", []string{"ALTER STREAM s ADD COLUMN m int"}, "first"},
		{"linearizable", "SELECT * FROM s", []string{"ALTER STREAM s ADD COLUMN m int"}, "(SQLSTATE 0A000)"},
	} {
		t.Run(c.level, func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				reader := laggingReader(t, []string{"SET read_consistency = '" + c.level + "'", "PREPARE q AS " + c.query}, c.change...)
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

// A statement that does not fit the types of its node's old catalog may fit the new ones.
func TestLaggingNodeFindsTypes(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		exec(t, laggingReader(t, []string{"TABLE s"}, "ALTER STREAM s DROP COLUMN o", "ALTER STREAM s ADD COLUMN o text"), "SELECT lower(o) FROM s")
	})
}

// A majority that answers only after the first question has timed out must tell of the catalog too.
func TestLateMajorityTellsOfColumns(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s, reader := laggingCluster(t, []string{"TABLE s"}, "ALTER STREAM s ADD COLUMN m int")
		healed := time.Now().Add(100 * time.Millisecond)
		s.nodes.Lose(func(e replication.Envelope) bool {
			_, appends := e.Msg.(replication.Append)
			return appends || time.Now().Before(healed)
		})
		r := reader.PgConn().ExecParams(t.Context(), "TABLE s", nil, nil, nil, nil).Read()
		if r.Err != nil || r.FieldDescriptions[len(r.FieldDescriptions)-1].Name != "m" {
			t.Errorf("the columns are %v, %v", r.FieldDescriptions, r.Err)
		}
	})
}

// Reads on the writer's node ask nobody. Once a TRIM has returned, they must not show its rows as if they were current.
func TestTrimOutlastsSilentWriter(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		exec(t, s.connect(0), "CREATE STREAM s (n int)")
		other := slices.IndexFunc(s.nodes.Nodes, func(n *enginetest.Node) bool { return n.Engine.HasClaim(replication.SystemStream) })
		silent := (other + 1) % 3
		writer, id := s.connect(silent), s.nodes.Nodes[silent].Peer.ID
		exec(t, writer, "CLAIM STREAM s", "INSERT INTO s VALUES (1), (2)", "SELECT n FROM s")
		time.Sleep(100 * time.Millisecond)
		s.nodes.Lose(func(e replication.Envelope) bool { return e.From == id || e.To == id })
		began := time.Now()
		exec(t, s.connect(other), "TRIM STREAM s TO 2")
		if took := time.Since(began); took < 9*time.Second || took > 11*time.Second {
			t.Errorf("the trim takes %v of simulated time, want the rest of the lease of 10 s", took)
		}
	})
}
