package pgfront_test

import (
	"context"
	"io"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"
)

// BenchmarkInsert appends with a thousand in flight, from one session to one
// node: what is left is the cost of the path, the client's half included.
func BenchmarkInsert(b *testing.B) { benchmarkInsert(b, serve(b, 1).connect(0), preparedInsert()...) }

// BenchmarkInsertTLS is the same with TLS.
func BenchmarkInsertTLS(b *testing.B) {
	s, ca := serveTLS(b)
	benchmarkInsert(b, s.connectSecurely(ca), preparedInsert()...)
}

// BenchmarkInsertSimple has the entry in the text of a Query, as psycopg2 sends it.
func BenchmarkInsertSimple(b *testing.B) {
	text := `INSERT INTO s (data) VALUES ('\x` + strings.Repeat("00", 1024) + "')"
	benchmarkInsert(b, serve(b, 1).connect(0), &pgproto3.Query{String: text})
}

func preparedInsert() []pgproto3.FrontendMessage {
	bind := &pgproto3.Bind{PreparedStatement: "ins", ParameterFormatCodes: []int16{1}, Parameters: [][]byte{make([]byte, 1024)}}
	return []pgproto3.FrontendMessage{bind, &pgproto3.Execute{}, &pgproto3.Sync{}}
}

func benchmarkInsert(b *testing.B, conn *pgx.Conn, request ...pgproto3.FrontendMessage) {
	exec(b, conn, "CREATE STREAM s", "CLAIM STREAM s")
	if _, err := conn.Prepare(context.Background(), "ins", "INSERT INTO s (data) VALUES ($1)"); err != nil {
		b.Fatal(err)
	}
	wire, err := conn.PgConn().Hijack()
	if err != nil {
		b.Fatal(err)
	}
	front := wire.Frontend
	const window = 1000
	places := make(chan struct{}, window)
	done := make(chan error, 1)
	go func() {
		for range b.N {
			for {
				m, err := front.Receive()
				if err != nil {
					done <- err
					return
				}
				if _, ready := m.(*pgproto3.ReadyForQuery); ready {
					break
				}
			}
			<-places
		}
		done <- nil
	}()
	b.ReportAllocs()
	b.ResetTimer()
	for i := range b.N {
		for _, m := range request {
			front.Send(m)
		}
		if i%64 == 0 || len(places) == window {
			if err := front.Flush(); err != nil {
				b.Fatal(err)
			}
		}
		places <- struct{}{}
	}
	if err := front.Flush(); err != nil {
		b.Fatal(err)
	}
	if err := <-done; err != nil {
		b.Fatal(err)
	}
	b.StopTimer()
	wire.Conn.Close()
}

// processor is the time that this process has spent in user and system mode: it tells more than
// the time that has passed, where others use the machine.
func processor(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkScan reads rows of 100 bytes, in binary; a row that is read is an operation.
func BenchmarkScan(b *testing.B) {
	s := serve(b, 1)
	conn := s.connect(0)
	exec(b, conn, "CREATE STREAM s", "CLAIM STREAM s")
	row := strings.Repeat("x", 100) + "\n"
	const rows = 200_000
	if _, err := conn.PgConn().CopyFrom(context.Background(), io.LimitReader(&repeated{text: row}, int64(rows*len(row))), "COPY s FROM STDIN"); err != nil {
		b.Fatal(err)
	}
	for _, bench := range []struct{ name, sql string }{
		{"all", "SELECT entry_id, data FROM s"},
		{"id", "SELECT count(*) FROM s WHERE entry_id % 10 = 3"},
		{"byte", "SELECT count(*) FROM s WHERE get_byte(data, 8) = 51"},
		{"length", "SELECT count(*) FROM s WHERE octet_length(data) > 100"},
		{"sum", "SELECT sum(entry_id), max(appended_at) FROM s"},
	} {
		b.Run(bench.name, func(b *testing.B) {
			b.ReportAllocs()
			spent := processor(b)
			for done := 0; done < b.N; done += rows {
				result := conn.PgConn().ExecParams(b.Context(), bench.sql, nil, nil, nil, []int16{1})
				for result.NextRow() {
				}
				if _, err := result.Close(); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(processor(b)-spent)/float64(b.N), "core-ns/op")
		})
	}
}

// BenchmarkCopyIn copies rows of 100 bytes in; a row is an operation.
func BenchmarkCopyIn(b *testing.B) {
	s := serve(b, 1)
	conn := s.connect(0)
	exec(b, conn, "CREATE STREAM s", "CLAIM STREAM s")
	row := strings.Repeat("x", 100) + "\n"
	b.ReportAllocs()
	b.ResetTimer()
	if _, err := conn.PgConn().CopyFrom(context.Background(), io.LimitReader(&repeated{text: row}, int64(b.N*len(row))), "COPY s FROM STDIN"); err != nil {
		b.Fatal(err)
	}
}

// BenchmarkStatement runs one statement after the other over one session, prepared, as drivers
// do; the client's half is included.
func BenchmarkStatement(b *testing.B) {
	s := serve(b, 1)
	conn := s.connect(0)
	exec(b, conn, "CREATE STREAM s", "CLAIM STREAM s", "INSERT INTO s (data) SELECT 'entry' FROM generate_series(1, 10000)")
	for _, bench := range []struct{ name, sql string }{
		{"trivial", "SELECT 1"},
		{"point", "SELECT * FROM s WHERE entry_id = 5000"},
		{"last", "SELECT * FROM s ORDER BY entry_id DESC LIMIT 10"},
	} {
		b.Run(bench.name, func(b *testing.B) {
			wire := conn.PgConn()
			if _, err := wire.Prepare(b.Context(), bench.name, bench.sql, nil); err != nil {
				b.Fatal(err)
			}
			b.ReportAllocs()
			spent := processor(b)
			for b.Loop() {
				if r := wire.ExecPrepared(b.Context(), bench.name, nil, nil, nil).Read(); r.Err != nil || len(r.Rows) == 0 {
					b.Fatal(r.Err)
				}
			}
			b.ReportMetric(float64(processor(b)-spent)/float64(b.N), "core-ns/op")
			exec(b, conn, "DEALLOCATE "+bench.name)
		})
	}
}
