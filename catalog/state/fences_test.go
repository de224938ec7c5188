package state

import (
	"testing"

	"github.com/walle-log/walle/replication"
)

// TestFences fails if the list grows without a bound, or if a writer that has left it seems never to have been settled.
func TestFences(t *testing.T) {
	var f Fences
	for i := 1; i <= FencesMax; i++ {
		f = f.with(fence{WriterID(i), replication.EntryID(i)})
	}
	want := func(f Fences, writer WriterID, version replication.EntryID, listed bool) {
		t.Helper()
		if v, l := f.Last(writer); v != version || l != listed {
			t.Errorf("writer %d: version %d, listed %v; want %d, %v", writer, v, l, version, listed)
		}
	}
	later := f.with(fence{1, 5000}).with(fence{9999, 5001})
	want(later, 1, 5000, true)
	want(later, 2, 2, false)
	want(later, 3, 3, true)
	want(f, 1, 1, true)
	want(f, 9999, 0, false)
}
