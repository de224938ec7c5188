package sqltests_test

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// BenchmarkTableAppend inserts from eight clients in autocommit into a table with a counter and a computed default. Three
// nodes take turns with a PostgreSQL that waits for one of two standbys. The clients use one node, or all three.
//
//	go test ./sqltests -run xxx -bench TableAppend -benchtime 15s
func BenchmarkTableAppend(b *testing.B) {
	const create = "CREATE TABLE events (id bigserial PRIMARY KEY, at timestamptz DEFAULT now(), note text)"
	const insert = "INSERT INTO events (note) VALUES ($1)"
	row := func() []any { return []any{eventData} }
	nodes, primary := cluster(b, 3), replicatedPostgres(b)
	mustExec(b, connect(b, nodes.DSN(1)), create)
	mustExec(b, primary, create)
	for _, used := range []int{1, 3} {
		b.Run(fmt.Sprint("nodes=", used), func(b *testing.B) {
			var walle, postgres []*pgx.Conn
			for i := range 8 {
				walle, postgres = append(walle, connect(b, nodes.DSN(1+i%used))), append(postgres, connect(b, primary.Config().ConnString()))
			}
			var here, there []time.Duration
			for b.Loop() {
				here, there = append(here, tableAppends(b, walle, insert, row)), append(there, tableAppends(b, postgres, insert, row))
			}
			slices.Sort(here)
			slices.Sort(there)
			reportBeside(b, "µs/row", here[len(here)/2], there[len(there)/2])
		})
	}
}

// tableAppends returns the time of a turn, divided by its rows.
func tableAppends(b *testing.B, conns []*pgx.Conn, insert string, nextRow func() []any) time.Duration {
	const rows = 1600
	var started atomic.Int64
	var clients sync.WaitGroup
	began := time.Now()
	for _, conn := range conns {
		clients.Go(func() {
			for started.Add(1) <= rows {
				if _, err := conn.Exec(b.Context(), insert, nextRow()...); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	clients.Wait()
	return time.Since(began) / rows
}
