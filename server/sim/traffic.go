package sim

import (
	"fmt"
	"sync"

	"github.com/walle-log/walle/replication"
)

const (
	// trafficFactor limits the bytes that the lanes (see lane.go) may carry, as a multiple of the bytes that were
	// needed.
	trafficFactor = 3
	// trafficSlack is how many large entries the lanes may carry beyond that limit. A short run has few large entries,
	// so a few repeats would otherwise exceed the limit.
	trafficSlack = 8
)

// traffic counts the bytes of the entries that lanes deliver. A process needs each entry only once, however many claims
// there are. So a high count exposes a node that keeps giving up its claim, and transfers the same entries again for
// each new claim.
type traffic struct {
	mu              sync.Mutex // guards the rest
	got             map[arrival]bool
	carried, needed int
}

type arrival struct {
	at    *process
	entry replication.Chain
}

func (t *traffic) count(at *process, e *replication.Envelope) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.got == nil {
		t.got = make(map[arrival]bool)
	}
	for _, entry := range replication.EntriesOf(e.Msg) {
		size := at.host.world.weights.bandwidth.sizeOf(e.Stream, entry)
		t.carried += size
		if a := (arrival{at, entry.Chain}); !t.got[a] {
			t.got[a] = true
			t.needed += size
		}
	}
}

func (t *traffic) check(b bandwidth) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.carried > trafficFactor*t.needed+trafficSlack*b.ballast {
		return fmt.Errorf("the lanes have carried %d bytes of entries, of which %d were needed", t.carried, t.needed)
	}
	return nil
}
