package client

import (
	"crypto/sha256"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// TestStalledSnapshot fails if a restore that hangs keeps its place, or if a slow one loses it.
func TestStalledSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const parts, each = 5, 3 * snapshotStall
		var limit snapshotLimit
		began := time.Now()
		first, _ := limit.enter(t.Context(), 1)
		r := &snapshotReader{place: first, mark: mark{Parts: parts + 1}, hash: sha256.New()}
		r.next = func() (Entry, error, bool) {
			return Entry{Data: append(r.mark.partHeader(), 'x')}, nil, sleep(t.Context(), each)
		}
		go io.CopyN(io.Discard, r, parts)
		second, _ := limit.enter(t.Context(), 1)
		defer second.leave()
		if waited, want := time.Since(began), parts*each+snapshotStall; waited != want {
			t.Errorf("the second has waited for %v, want %v", waited, want)
		}
		first.leave()
		if len(limit.places) != 1 {
			t.Error("the first has freed the place of the second")
		}
	})
}
