package history

import (
	"strings"
	"testing"
	"time"
)

// TestRetention fails if a trim of a young or held entry passes, or a right one does not.
func TestRetention(t *testing.T) {
	for _, c := range []struct {
		name         string
		held         bool
		acked, first int64
		at           time.Duration // in seconds
		want         string
	}{
		{"nothing is trimmed", true, 0, 1, 100, ""},
		{"old entries", false, 0, 3, 12, ""},
		{"an entry with an unknown outcome", false, 0, 4, 12, ""},
		{"a young entry", false, 0, 3, 11, "entry 2 was trimmed within 9s"},
		{"acknowledged entries", true, 2, 3, 100, ""},
		{"a held entry", true, 1, 3, 100, "acknowledged no more than 1"},
		{"an acknowledged young entry", true, 4, 5, 12, "entry 4 was trimmed"},
	} {
		r := Retention{Name: "s", Age: 10 * time.Second, Held: c.held}
		for _, id := range []int64{1, 2, 4} {
			r.Appended(id, time.Duration(id)*time.Second)
		}
		r.Acknowledging(c.acked)
		r.Begins(c.first, c.at*time.Second)
		if got := strings.Join(r.Violations(), "\n"); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}
