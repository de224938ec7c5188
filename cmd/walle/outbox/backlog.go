package outbox

import (
	"slices"
	"sync"
	"time"
)

// A backlog estimates the age of the oldest waiting row, although rows need not have a timestamp. Ids only grow, so a
// row is at least as old as the first time that its id, or a higher one, was seen.
type backlog struct {
	mu        sync.Mutex
	sightings []sighting // by id and by time
}

type sighting struct {
	highest int64
	at      time.Time
}

// maxSightings bounds the memory in a long outage. Beyond this limit, every second sighting is dropped, which makes
// ages less exact.
const maxSightings = 1 << 16

// saw records the lowest and the highest id of the rows that are waiting.
func (b *backlog) saw(now time.Time, lowest, highest int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sightings = slices.DeleteFunc(b.sightings, func(s sighting) bool { return s.highest < lowest })
	if len(b.sightings) == maxSightings {
		for i := range maxSightings / 2 {
			b.sightings[i] = b.sightings[2*i]
		}
		b.sightings = b.sightings[:maxSightings/2]
	}
	if n := len(b.sightings); n == 0 || b.sightings[n-1].highest < highest {
		b.sightings = append(b.sightings, sighting{highest, now})
	}
}

// clear records that no rows are waiting.
func (b *backlog) clear() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sightings = nil
}

func (b *backlog) age(now time.Time) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.sightings) == 0 {
		return 0
	}
	return now.Sub(b.sightings[0].at)
}
