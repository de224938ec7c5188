package outbox

import (
	"testing"
	"time"
)

// TestBacklog fails if the age is not that of the oldest row, while a relay moves half as many rows as arrive.
func TestBacklog(t *testing.T) {
	var b backlog
	for second := range int64(100) { // row n arrives in second n
		now := time.Unix(second, 0)
		b.saw(now, second/2, second)
		if got, want := b.age(now), now.Sub(time.Unix(second/2, 0)); got != want {
			t.Fatalf("second %d: got %v, want %v", second, got, want)
		}
	}
	b.clear()
	if got := b.age(time.Now()); got != 0 {
		t.Errorf("an empty table has the age %v", got)
	}
}
