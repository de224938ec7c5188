package bench

import "testing"

func TestWritten(t *testing.T) {
	for _, c := range []struct {
		what    string
		dirtied []uint64
		disk    uint64
		want    float64
	}{
		{"the disk's count is unknown", []uint64{300, 300, 300}, 0, 3},
		{"other programs write too", []uint64{200, 200, 200}, 900, 2},
		{"folios are written in part", []uint64{400, 400, 400}, 600, 2},
		{"a node is behind", []uint64{400, 400, 200}, 500, 2},
	} {
		m := measurement{before: usage{dirtied: make([]uint64, demoNodes)}, after: usage{dirtied: c.dirtied, written: c.disk}}
		if got := m.written(100); got != c.want {
			t.Errorf("%s: %v bytes for each, want %v", c.what, got, c.want)
		}
	}
}
