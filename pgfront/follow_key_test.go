package pgfront_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestFollowersOfKeys_Slow: a tail that shares the reader of its node says what one does that filters all entries itself,
// while columns change, and when the stream is dropped.
func TestFollowersOfKeys_Slow(t *testing.T) {
	longtest.Slow(t)
	forSeeds(t, longtest.Or[uint64](2, 30), func(t *testing.T, r *rand.Rand) {
		s := serve(t, 1)
		writer := s.connect(0)
		exec(t, writer, "CREATE STREAM s (c0 int, k int, n int) WITH (writers = 'any', key = 'k')")
		type pair struct{ shared, plain *transcript }
		var pairs []pair
		fetch := func(p pair, rows int) string {
			text := fmt.Sprintf("FETCH %d FROM c", rows)
			got, want := p.shared.simple(text), p.plain.simple(text)
			if got != want {
				t.Fatalf("got\n%s\nwant\n%s", got, want)
			}
			return got
		}
		entries := 0
		for column := range 8 {
			p := pair{newTranscript(t, s), newTranscript(t, s)}
			declare := fmt.Sprintf("SET fetch_timeout = '50ms'; BEGIN; DECLARE c CURSOR FOR SELECT * FROM tail('s', %d) "+
				"WHERE %%s IN (%d, %d); FETCH 1 FROM c", 1+r.IntN(min(100, entries+1)), r.IntN(4), r.IntN(20))
			p.shared.simple(fmt.Sprintf(declare, "k"))
			p.plain.simple(fmt.Sprintf(declare, "k + 0"))
			pairs = append(pairs, p)
			for range 5 {
				rows := oneOf(r, 1, 5, 20, 50, 1500)
				entries += rows
				exec(t, writer, fmt.Sprintf("INSERT INTO s (k, n, c%d) SELECT g %% %d, g, -g FROM generate_series(1, %d) g",
					column, 1+r.IntN(20), rows))
				fetch(oneOf(r, pairs...), oneOf(r, 2, 100_000))
			}
			exec(t, writer, fmt.Sprintf("ALTER STREAM s DROP COLUMN c%d, ADD COLUMN c%d int DEFAULT 7", column, column+1))
		}
		for _, p := range pairs {
			fetch(p, 100_000)
		}
		exec(t, writer, "DROP STREAM s")
		for _, p := range pairs {
			if got := fetch(p, 1); !strings.Contains(got, "42P01") {
				t.Errorf("the follower of a dropped stream gets %s", got)
			}
		}
	})
}
