package sim

import (
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
)

// After a disaster, a counter must continue above its archived numbers without reading them, and above all later ones.
func TestCounterIsArchived(t *testing.T) {
	const placeholder = 1 << 30
	for name, c := range map[string]struct {
		missed     bool // the surviving catalog knows neither the numbers nor the eviction
		set, later int  // a setval and a row after the eviction; 0 is none
	}{
		"catalog": {}, "later row": {later: 5000}, "record": {missed: true}, "setval in the record": {missed: true, set: 7000},
	} {
		t.Run(name, func(t *testing.T) {
			withHoled(t, 1, 3, func(h *holed) {
				if c.missed {
					h.crash(3)
					h.members = []int{1, 2}
				}
				for want := int64(1); want <= 20; want++ {
					h.wantNumber(1, want)
				}
				h.must(h.insertNumber(h.stream(), placeholder))
				h.entries = append(h.entries, holedEntry{})
				h.evict()
				if c.set != 0 {
					h.elapse(10 * time.Second) // so that the record is up to date
					h.must(h.on(1).catalog.Statements.SetCounter(h.Context(), state.CounterSet{ID: h.stream().ID, Value: int64(c.set), Called: true}))
				}
				if c.later != 0 {
					h.must(h.insertNumber(h.stream(), c.later))
				}
				h.elapse(10 * time.Second)
				want := max(h.stream().Counted.Last, int64(c.later)) + 1
				h.crash(append(h.members, 4, 5)...)
				h.must(h.host(3).recoverCatalog(h.hosts(1, 2, 4, 5)))
				h.start(3)
				h.elapse(time.Second)
				h.wantNumber(3, want)
			})
		})
	}
}
