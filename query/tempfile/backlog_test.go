package tempfile

import (
	"errors"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/walle-log/walle/query/datum"
)

// Spills, also failing ones, change neither the rows, nor the current row, nor the position of an error.
func TestBacklog(t *testing.T) {
	const good = 400
	errRow := errors.New("bad row")
	text := func(i int) string { return strings.Repeat(strconv.Itoa(i), i*i%4000) }
	for seed := range uint64(20) {
		chance := rand.New(rand.NewPCG(seed, 0))
		oftenFull := func() (int64, error) { return chance.Int64N(2) << 30, nil }
		file := NewFile(NewSpace(t.TempDir(), oftenFull), -1, func() error { return nil })
		defer file.Close()
		row := make([]datum.Value, 1)
		b := NewBacklog(good+5, func(i int) ([]datum.Value, error) {
			if i == good {
				return nil, errRow
			}
			row[0] = datum.String(text(i))
			return row, nil
		})
		read := 0
		for ; b.Next(t.Context()); read++ {
			if chance.IntN(40) == 0 {
				_ = b.Spill(file)
			}
			if chance.IntN(5) == 0 {
				_ = file.FreeBuffers()
			}
			if b.Row()[0].Str() != text(read) || b.Err() != nil {
				t.Fatalf("seed %d: row %d is wrong: %v", seed, read, b.Err())
			}
		}
		if read != good || b.Err() != errRow {
			t.Errorf("seed %d: %v after %d rows", seed, b.Err(), read)
		}
	}
}
