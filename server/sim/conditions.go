package sim

import (
	"errors"
	"fmt"
	"slices"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// The checkers of conditional appends to shared streams: see sequencer.Request.Unchanged.

// toldEnd returns the entry at which the answer to a says that the stream ended.
func (a *sharedAppend) toldEnd() (end replication.EntryID, ok bool) {
	if e, ok := errors.AsType[*engine.Error](a.result.Err); ok && e.Kind == engine.KindChanged {
		return e.Tail, true
	}
	return a.result.Last, a.result.Err == nil && a.result.Last != 0
}

// unchanged checks that the entries of a conditional append directly follow the entry that its condition named.
func (c *sequenceCheck) unchanged(a *sharedAppend, e *record, _ []*record) error {
	after := a.request.Unchanged
	if after != nil && !a.repeated && e.ID != *after+1+replication.EntryID(parsePayload(e.Data).nth) {
		return fmt.Errorf("was to follow entry %d", *after)
	}
	return nil
}

// changes checks that a conditional append was refused only if, at some moment during the statement, the stream ended
// at another entry than the condition named.
func (c *sequenceCheck) changes() error {
	for _, a := range c.appends {
		if engine.KindOf(a.result.Err) != engine.KindChanged {
			continue
		}
		end, _ := a.toldEnd()
		written := func(e *record) bool { return e.written <= a.ended.at }
		passed := func(earlier *sharedAppend) bool {
			known, ok := earlier.toldEnd()
			return ok && known > end && earlier.desc.ID == a.desc.ID && earlier.ended.order < a.began.order
		}
		if a.request.Unchanged == nil || *a.request.Unchanged == end ||
			end > 0 && !slices.ContainsFunc(c.world.ledger.lineageLocked(a.desc.ID).at[end], written) ||
			slices.ContainsFunc(c.appends, passed) && !c.recovered(a) {
			return fmt.Errorf("it was refused because the stream ended at entry %d:\n%v", end, a)
		}
	}
	return nil
}
