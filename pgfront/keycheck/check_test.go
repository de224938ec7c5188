package keycheck

import (
	"math/rand/v2"
	"reflect"
	"strconv"
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query/tempfile"
)

// Rows get their keys' next versions, but for a few. The check must find the first of those, also if its partitions are
// in the file, and need several passes.
func TestFirstConflict(t *testing.T) {
	space := tempfile.NewSpace(t.TempDir(), func() (int64, error) { return 1 << 30, nil })
	for seed := range uint64(8) {
		random, spool := rand.New(rand.NewPCG(seed, 0)), tempfile.NewSpool(space, -1)
		c, rows := New(spool), []int{100, 250_000}[seed%2]
		c.passKeys = 100
		var want *Conflict
		added := make(map[state.KeyValue]int64)
		for row := range int64(rows) {
			n := random.IntN(rows / 3)
			key, stored := state.KeyValue{Further: n % 2, Value: strconv.Itoa(n / 2)}, int64(n%5)
			added[key]++
			next := stored + added[key]
			version := next * random.Int64N(2)
			if seed >= 2 && random.IntN(rows/4) == 0 {
				version = next + 1
				if next > 1 && random.IntN(2) == 0 {
					version = next - 1
				}
				if want == nil {
					want = &Conflict{Use{row, key.Further, version, stored}, next}
				}
			}
			if err := c.Add(key, row, version, stored); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := c.First(t.Context()); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("seed %d: got %+v, want %+v: %v", seed, got, want, err)
		}
		if err := spool.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
