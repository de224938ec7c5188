package instance

import (
	"math"
	"os"
	"testing"
)

// Only a spool that is complete and intact may stay. It must give up when the disk runs short.
func TestSpool(t *testing.T) {
	for name, c := range map[string]struct {
		finish func(*Spool)
		want   int // pieces
	}{
		"sealed":   {func(s *Spool) { s.Seal() }, 1},
		"unsealed": {func(*Spool) {}, 0},
		"full":     {func(s *Spool) { s.reserve = math.MaxInt64; s.Add([]byte{1}); s.Seal() }, 0},
		"damaged":  {func(s *Spool) { _, _ = s.file.WriteAt([]byte{1}, 100); s.Seal() }, 0},
	} {
		in := &Instance{private: t.TempDir()}
		s := in.NewSpool()
		s.Add(make([]byte, spoolBurst))
		c.finish(s)
		s.Close()
		got := 0
		if left, ok := in.OpenSpool(); ok && left.ID() == s.ID() {
			for data := range left.Pieces() {
				got += len(data) / spoolBurst
			}
			left.Close()
		}
		if files, _ := os.ReadDir(in.private); got != c.want || len(files) != c.want {
			t.Errorf("%s: got %d pieces, want %d; files: %v", name, got, c.want, files)
		}
	}
}
