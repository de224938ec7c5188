package history

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// Retention is the record of a stream that only its retention trims. Its methods check at once that no entry is
// trimmed too early, or while a consumer holds it. Any goroutine may call them.
type Retention struct {
	Name string
	Age  time.Duration
	Held bool // it has a consumer with hold, from its first entry on

	mu         sync.Mutex // guards what follows
	kept       []appended // the entries that are not known to be trimmed, in order
	first      int64
	last       int64
	released   int64 // the highest id that an ACK was sent for
	violations complaints
}

// appended is an entry with the time at which its INSERT was sent. The entry's appended_at cannot be earlier.
type appended struct {
	id   int64
	call time.Duration
}

// clockSlack allows for adjustments of the wall clock, which nodes go by.
const clockSlack = 50 * time.Millisecond

// Appended records an acknowledged entry. Ids must rise.
func (r *Retention) Appended(id int64, call time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if id <= r.last {
		r.complainLocked("an append got entry %d after entry %d", id, r.last)
	}
	r.kept, r.last = append(r.kept, appended{id, call}), id
}

// Acknowledging records that the consumer with hold is about to send an ACK.
func (r *Retention) Acknowledging(id int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.released = max(r.released, id)
}

// Begins records that a replica's log began with the given entry, at some time before now. It returns how many more
// entries are now known to be trimmed.
func (r *Retention) Begins(first int64, now time.Duration) (trimmed int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if trimmed = first - max(r.first, 1); trimmed <= 0 {
		return 0
	}
	r.first = first
	if r.Held && first > r.released+1 {
		r.complainLocked("it begins with entry %d, and its holder has acknowledged no more than %d", first, r.released)
	}
	var youngest appended
	for len(r.kept) > 0 && r.kept[0].id < first {
		youngest, r.kept = r.kept[0], r.kept[1:]
	}
	if age := now - youngest.call; youngest.id > 0 && age+clockSlack < r.Age {
		r.complainLocked("entry %d was trimmed within %v, with a retention of %v", youngest.id, age.Round(time.Millisecond), r.Age)
	}
	return trimmed
}

// Bounds returns the highest first entry that was seen after a trim, and the last entry that was acknowledged.
func (r *Retention) Bounds() (first, last int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.first, r.last
}

// Complain records a violation.
func (r *Retention) Complain(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.complainLocked(format, args...)
}

func (r *Retention) complainLocked(format string, args ...any) {
	r.violations.add(r.Name + ": " + fmt.Sprintf(format, args...))
}

// Violations returns what was wrong so far.
func (r *Retention) Violations() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.violations)
}
