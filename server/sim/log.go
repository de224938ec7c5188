package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// catalogLog holds the state of the catalog after each entry that was ever written to its log. That includes entries
// that the nodes have trimmed, or never committed.
type catalogLog struct {
	changes []*change // sorted by entry id
}

// change is an entry of the catalog's log.
type change struct {
	record
	parent   *change       // nil for the first
	at       time.Duration // when it was appended
	fold     *state.Fold
	snapshot *state.Snapshot
	beaten   bool // it lost to another entry with the same id, which is committed
}

// catalogLog replays what the disks have written of the catalog's log.
func (w *world) catalogLog() (*catalogLog, error) {
	l := &w.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	log, of := &catalogLog{}, make(map[*record]*change)
	system := l.lineageLocked(replication.SystemStream)
	for id := replication.EntryID(1); id <= system.last; id++ {
		decided := slices.ContainsFunc(system.at[id], func(r *record) bool { return r.committedBy > 0 })
		for _, r := range system.at[id] {
			c := &change{record: *r, parent: of[l.parentLocked(r)], at: time.UnixMicro(r.AppendedAt).Sub(w.began), beaten: decided && r.committedBy == 0}
			if w.weights.offsets != nil { // the entry may not have the true time
				c.at = r.written
			}
			if err := c.replay(w.founders()); err != nil {
				return nil, fmt.Errorf("entry %v of the catalog's log: %w", r.Entry, err)
			}
			of[r], log.changes = c, append(log.changes, c)
		}
	}
	return log, nil
}

// replay sets the snapshot of c.
func (c *change) replay(founders []state.Node) error {
	if c.parent == nil {
		c.fold = state.NewFold(founders)
	} else {
		c.fold = c.parent.fold.Clone()
	}
	e := c.Entry
	e.Chain = c.fold.Position().Chain.Next(e.Sum) // a recovery may have begun a new chain: see parentLocked
	_, _, _, err := c.fold.Apply(&e)
	c.snapshot = c.fold.Now()
	return err
}

// line returns the log that ends with c.
func (c *change) line() (line []*change) {
	for ; c != nil; c = c.parent {
		line = append(line, c)
	}
	slices.Reverse(line)
	return line
}

// committed returns the log entry that produced a version of the catalog, as the running nodes know it.
func (l *catalogLog) committed(version replication.EntryID, recovered bool) (best *change) {
	for _, c := range l.changes {
		if c.ID == version && (!c.beaten || recovered) && (best == nil || best.Term < c.Term) {
			best = c
		}
	}
	return best
}

// ends returns the last entry of each branch of the log, as of the given time.
func (l *catalogLog) ends(at time.Duration) (ends []*change) {
	for _, c := range l.changes {
		if c.written < at {
			ends = append(slices.DeleteFunc(ends, func(e *change) bool { return e == c.parent }), c)
		}
	}
	return ends
}

// stage is a stream as the catalog describes it from some time on.
type stage struct {
	state.Desc
	at      time.Duration
	dropped bool
}

// stages returns the stages of all streams, in the order of time. If the catalog was recovered, it includes entries
// that were later replaced, because nodes may have acted on them.
func (l *catalogLog) stages(recovered bool) map[replication.StreamID][]stage {
	stages := make(map[replication.StreamID][]stage)
	for _, c := range l.changes {
		if c.beaten && !recovered {
			continue
		}
		var before map[replication.StreamID]state.Desc
		if c.parent != nil {
			before = described(c.parent.snapshot)
		}
		for id, d := range described(c.snapshot) {
			if before[id].Config.Number != d.Config.Number {
				stages[id] = append(stages[id], stage{Desc: d, at: c.at})
			}
			delete(before, id)
		}
		for id, d := range before {
			stages[id] = append(stages[id], stage{Desc: d, at: c.at, dropped: true})
		}
	}
	for _, list := range stages {
		slices.SortStableFunc(list, func(a, b stage) int { return cmp.Compare(a.at, b.at) })
	}
	return stages
}

// described returns all streams of a catalog, the system stream among them.
func described(s *state.Snapshot) map[replication.StreamID]state.Desc {
	all := map[replication.StreamID]state.Desc{replication.SystemStream: s.DescribeAny(replication.SystemStream)}
	for d := range s.Logs() {
		all[d.ID] = d
	}
	return all
}
