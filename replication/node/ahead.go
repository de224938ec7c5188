package node

import "github.com/walle-log/walle/replication"

// flightAge gives an upper bound for the age of a writer's oldest uncommitted entry, without storing a time for each
// entry. It follows one entry at a time until that entry is committed, so it may overestimate the age by the duration
// of one append.
type flightAge struct {
	flying   bool
	since    replication.Time    // no uncommitted entry was accepted before this time
	followed replication.EntryID // the tail at followAt
	followAt replication.Time
}

// aheadUntil takes the writer's state after a step, and returns WriterStatus.AheadUntil.
func (f *flightAge) aheadUntil(now replication.Time, commit, tail replication.EntryID) replication.Time {
	switch {
	case commit >= tail:
		f.flying = false
		return replication.Never
	case !f.flying:
		*f = flightAge{flying: true, since: now, followed: tail, followAt: now}
	case commit >= f.followed:
		f.since, f.followed, f.followAt = f.followAt, tail, now
	}
	return f.since.Add(replication.AheadFor)
}
