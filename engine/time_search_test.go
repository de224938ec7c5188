package engine

import (
	"math"
	"testing"

	"github.com/walle-log/walle/replication"
)

// A search by time finds the first entry that is late enough. It takes few steps if entries come at an even rate, and
// hardly more than a binary search otherwise.
func TestTimeSearch(t *testing.T) {
	const entries = 1 << 20
	for _, rate := range []struct {
		name string
		time func(id float64) float64
		most int // guesses
	}{
		{"even", func(id float64) float64 { return 1000 * id }, 7},
		{"bursts", func(id float64) float64 { return math.Floor(id/1000) * 1e6 }, 23},
		{"with a pause", func(id float64) float64 { return 1000*id + 1e12*math.Floor(id/700_000) }, 23},
		{"ever faster", func(id float64) float64 { return 1e12 * math.Log(id) }, 23},
		{"ever slower", func(id float64) float64 { return math.Exp2(id / 20_000) }, 23},
	} {
		t.Run(rate.name, func(t *testing.T) {
			timeOf := func(id replication.EntryID) int64 { return int64(rate.time(float64(id))) }
			worst := 0
			for want := replication.EntryID(2); want <= entries; want += 7919 {
				s, guesses := newTimeSearch(1, entries, timeOf(want)), -2 // both ends are read first
				for id, ok := s.maybeGuess(); ok; id, ok = s.maybeGuess() {
					s.saw(id, timeOf(id))
					guesses++
				}
				worst = max(worst, guesses)
				if got, ok := s.maybeResult(); !ok || timeOf(got) < s.wall || got > 1 && timeOf(got-1) >= s.wall {
					t.Fatalf("found entry %d for the time of entry %d", got, want)
				}
			}
			if worst > rate.most {
				t.Errorf("up to %d guesses", worst)
			}
		})
	}
}

// With any hole and any trim, a search must be right, and may only fail if the hole has the wanted entry or the one
// before it.
func TestTimeSearchAroundHole(t *testing.T) {
	const entries = 12 // the time of each is its id
	for kept := replication.EntryID(1); kept <= entries+1; kept++ {
		for low := kept; low <= entries+1; low++ {
			for high := low - 1; high <= entries; high++ {
				for wall := replication.EntryID(1); wall <= entries+1; wall++ {
					s := newTimeSearch(1, entries, int64(wall))
					for id, ok := s.maybeGuess(); ok; id, ok = s.maybeGuess() {
						switch {
						case id < kept:
							s.trimmed(kept - 1)
						case low <= id && id <= high:
							s.missed(id)
						default:
							s.saw(id, int64(id))
						}
					}
					want, unknown := wall, low <= high && low <= max(wall, kept) && wall <= high+1
					if wall <= kept { // no entry is left that shows how far the old ones went
						want = 1
					}
					if got, ok := s.maybeResult(); ok == unknown || ok && got != want {
						t.Fatalf("entries from %d, without %d..%d: time %d finds %d, %t", kept, low, high, wall, got, ok)
					}
				}
			}
		}
	}
}
