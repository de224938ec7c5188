package tenure

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// The watch must notice each broken promise, and excuse a loss that has a cause.
func TestWatch(t *testing.T) {
	const s = time.Second
	for i, c := range []struct {
		want  string
		story func(*Watch)
	}{
		{"<nil>", func(w *Watch) { w.Leads(7*s, 1, 20*s) }},
		{"<nil>", func(w *Watch) { w.Depose(s, Forced); w.Lost(s, 1, "fenced"); w.Leads(11*s, 2, 20*s) }},
		{"<nil>", func(w *Watch) { w.Depose(s, Hung); w.Prolong(5 * s) }},
		{"stays", func(w *Watch) { w.Leads(9*s, 1, 20*s) }},
		{"stays", func(w *Watch) { w.Leads(s, 2, 20*s) }},
		{"stays", func(w *Watch) { w.Lost(s, 1, "fenced"); w.Leads(2*s, 1, 20*s) }},
		{"comes", func(w *Watch) { w.Depose(s, Released); w.Leads(5*s, 2, 20*s) }},
		{"goes", func(w *Watch) { w.Depose(s, Hung) }},
	} {
		w := NewWatch(0, 10*s, s/10)
		w.Leads(0, 1, 8*s)
		c.story(w)
		if got := fmt.Sprint(w.Check(15 * s)); !strings.HasPrefix(got, c.want) {
			t.Errorf("story %d: %s, want %s", i, got, c.want)
		}
	}
}
