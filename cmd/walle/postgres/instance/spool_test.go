package instance

import (
	"io"
	"math"
	"os"
	"testing"
)

// A spool must leave no file, and must give up instead of returning a part when the disk runs short.
func TestSpool(t *testing.T) {
	in := &Instance{private: t.TempDir()}
	for reserve, want := range map[int64]int64{0: spoolBurst + 1, math.MaxInt64: 0} {
		s := in.NewSpool()
		defer s.Close()
		s.reserve = 0
		s.Add(make([]byte, spoolBurst))
		s.reserve = reserve
		s.Add([]byte{1})
		var got int64
		if content, ok := s.Content(); ok {
			got, _ = io.Copy(io.Discard, content)
		}
		if files, _ := os.ReadDir(in.private); got != want || len(files) > 0 {
			t.Errorf("got %d bytes, want %d; files: %v", got, want, files)
		}
	}
}
