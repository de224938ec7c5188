package client

import (
	"testing"

	"github.com/walle-log/walle/internal/statelog"
)

// TestMarkLayout fails if the client writes marks other than those that walle backup and walle tail expect.
func TestMarkLayout(t *testing.T) {
	for m, size := range map[mark]int{
		{ID: 1, Entry: 7}: statelog.SnapshotFieldBytes, {ID: 1, Entry: 7, StateEntry: 6}: statelog.CheckpointFieldBytes,
	} {
		if e := statelog.Parse(m.encode()); len(e.Body) != size || e.Contains() != 7 {
			t.Errorf("a %v has %d bytes, want %d, and contains entry %d", e.Kind, len(e.Body), size, e.Contains())
		}
	}
}
