package sqltests_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/sqltests/installed"
)

const quietRows = 200_000

// BenchmarkQuietPage reads prepared pages of ten rows from one client, in a table whose sequencer has ended. The reads make
// n1 the next one. Default reads take turns with recent ones and with PostgreSQL; the ratios are those of their speeds.
//
//	go test ./sqltests -run xxx -bench QuietPage -benchtime 5s
func BenchmarkQuietPage(b *testing.B) {
	nodes, rival := cluster(b, 3), postgres(b, installed.Supported())
	fillQuiet(b, connect(b, nodes.DSN(2)), "body jsonb")
	fillQuiet(b, connect(b, rival.DSN()), "entry_id bigserial PRIMARY KEY, body jsonb")
	mustExec(b, connect(b, rival.DSN()), "VACUUM ANALYZE events")
	mustExec(b, connect(b, nodes.DSN(2)), "ALTER STREAM events SET (lease = '999ms')") // ends the sequencer without a wait of 30 s
	for first, began := pageReader(b, nodes.DSN(1)), time.Now(); time.Since(began) < 2*time.Second; {
		readPages(b, first)
	}
	for i, name := range []string{"sequencer", "other"} {
		b.Run(name, func(b *testing.B) {
			fresh, recent, theirs := pageReader(b, nodes.DSN(1+i)), pageReader(b, nodes.DSN(1+i)), pageReader(b, rival.DSN())
			mustExec(b, recent, "SET read_consistency = 'recent'")
			figures := make(map[string][]float64)
			for b.Loop() {
				took := readPages(b, fresh)
				figures["µs/page"] = append(figures["µs/page"], took)
				figures["of-recent"] = append(figures["of-recent"], readPages(b, recent)/took)
				figures["of-postgresql"] = append(figures["of-postgresql"], readPages(b, theirs)/took)
			}
			b.ReportMetric(0, "ns/op") // which hides it
			for unit, values := range figures {
				slices.Sort(values)
				b.ReportMetric(values[len(values)/2], unit)
			}
		})
	}
}

func fillQuiet(b *testing.B, conn *pgx.Conn, columns string) {
	const batch = 25_000
	mustExec(b, conn, "CREATE TABLE events ("+columns+")")
	for range quietRows / batch {
		mustExec(b, conn, fmt.Sprintf(`INSERT INTO events (body)
			SELECT jsonb_build_object('n', g, 'item', md5(g::text)) FROM generate_series(1, %d) g`, batch))
	}
}

func pageReader(b *testing.B, dsn string) *pgx.Conn {
	conn := connect(b, dsn)
	if _, err := conn.Prepare(b.Context(), "page", "SELECT entry_id, body FROM events WHERE entry_id > $1 ORDER BY entry_id LIMIT 10"); err != nil {
		b.Fatal(err)
	}
	return conn
}

// readPages returns the microseconds of a turn, divided by its pages.
func readPages(b *testing.B, conn *pgx.Conn) float64 {
	const pages = 300
	began := time.Now()
	for range pages {
		after := strconv.AppendInt(nil, rand.Int64N(quietRows-10), 10)
		tag, err := conn.PgConn().ExecPrepared(context.Background(), "page", [][]byte{after}, nil, nil).Close()
		if err != nil || tag.RowsAffected() != 10 {
			b.Fatal(tag, err)
		}
	}
	return time.Since(began).Seconds() * 1e6 / pages
}
