package sqltests_test

import (
	"crypto/rand"
	"fmt"
	"testing"
	"time"
)

// BenchmarkScanBeyondCache compares a node with 512 MiB, whose block cache is too small for a stream, with a node that
// has all of it cached. The stream has -rows narrow rows, which compress well, or a sixth as many of 1 KiB, which do not.
//
//	go test ./sqltests -run xxx -bench ScanBeyondCache -benchtime 9x -args -rows 2000000
func BenchmarkScanBeyondCache(b *testing.B) {
	b.Run("narrow", func(b *testing.B) {
		compareScans(b, func(s *benchServer) { copyOrders(b, s.conn, 0, *benchRows) })
	})
	b.Run("wide", func(b *testing.B) {
		const batch = 5000
		var text []byte
		for i := range batch {
			for range 38 {
				text = append(text, rand.Text()...)
			}
			text = fmt.Appendf(text, "\t%d\n", i%9)
		}
		compareScans(b, func(s *benchServer) {
			for rows := 0; rows < *benchRows/6; rows += batch {
				copyFrom(b, s.conn, "COPY s (customer, quantity) FROM STDIN", text)
			}
		})
	})
}

func compareScans(b *testing.B, fill func(*benchServer)) {
	const scan = "SELECT count(*) FROM s WHERE quantity = 3"
	var nodes [2]*benchServer
	for i, memory := range []string{"512MiB", "24GiB"} { // the second only allows a large cache
		c := cluster(b, 1)
		restartWith(b, c, "--memory", memory)
		s := &benchServer{name: "walle", conn: connect(b, c.DSN(1)), pid: c.PID(1)}
		mustExec(b, s.conn, "CREATE STREAM s "+orderColumns, "CLAIM STREAM s")
		fill(s)
		s.settle(b)
		s.query(b, scan)
		nodes[i] = s
	}
	var elapsed, processor [2][]time.Duration
	for b.Loop() {
		for i, s := range nodes {
			before, began := s.processor(b), time.Now()
			s.query(b, scan)
			elapsed[i] = append(elapsed[i], time.Since(began))
			processor[i] = append(processor[i], s.processor(b)-before)
		}
	}
	b.ReportMetric(0, "ns/op") // which hides it
	for unit, times := range map[string][2][]time.Duration{"ms": elapsed, "core-ms": processor} {
		beyond, cached := quantile(times[0], 0.5).Seconds(), quantile(times[1], 0.5).Seconds()
		b.ReportMetric(1000*beyond, unit)
		b.ReportMetric(beyond/cached, unit+"-ratio")
	}
}
