package pgfront

import (
	"slices"
	"testing"
)

// TestOrderOfStuckReaders fails if a leader, or the reader of a small role, is ended while others would do.
func TestOrderOfStuckReaders(t *testing.T) {
	want := []stuckReader{{roleBytes: 9, bytes: 2}, {roleBytes: 9, bytes: 1}, {roleBytes: 5, bytes: 5}, {roleBytes: 9, bytes: 6, claims: 1}}
	got := slices.Clone(want)
	slices.Reverse(got)
	slices.SortFunc(got, endsBefore)
	if !slices.Equal(got, want) {
		t.Errorf("got %+v", got)
	}
}
