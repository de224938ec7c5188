package engine_test

import (
	"testing"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

// The first entry since a time must be the same on every node, whether it has all
// entries, none, or some that are damaged.
func TestFirstSince_Slow(t *testing.T) {
	longtest.Slow(t)
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 4, 0, 1, 2)
		c := f.claim(0, engine.Wait, long)
		for range 40 {
			f.mustAppend(c, 5)
		}
		f.read(2, engine.ReadRequest{}, 1, 200)
		f.damage(2, 50, 100, 150)
		var times []int64
		scan, err := f.Nodes[0].Engine.Read(f.ctx, engine.ReadRequest{Stream: stream, Config: f.config})
		if err != nil {
			t.Fatal(err)
		}
		for scan.Next(f.ctx) {
			times = append(times, scan.Entry().AppendedAt)
		}
		if err := scan.Close(); err != nil || len(times) != 200 {
			t.Fatalf("%d entries, %v", len(times), err)
		}
		const from, to = 20, 180
		for node := range f.Nodes {
			if _, err := f.Nodes[node].Engine.WaitCommit(f.ctx, stream, f.config, 199); err != nil {
				t.Fatal(err)
			}
			for _, at := range times {
				for wall := at - 1; wall <= at+1; wall++ {
					want := replication.EntryID(from)
					for want <= to && times[want-1] < wall {
						want++
					}
					got, err := f.Nodes[node].Engine.FirstSince(f.ctx, engine.ReadRequest{Stream: stream, Config: f.config, From: from, To: to}, wall)
					if err != nil || got != want {
						t.Fatalf("n%d: since %d: entry %d, %v; want %d", node+1, wall, got, err, want)
					}
				}
			}
		}
	})
}
