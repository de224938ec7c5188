package node

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/walle-log/walle/replication"
)

// Entries at the end of a log are in doubt if the other logs have forgotten the terms that would show whether they are
// committed. A write may cut such entries off a replica (replication.Write.InDoubt). The same batch saves them as a
// void Copy, so after a crash they are either in the replica or in the copy.
//
// Making the copy delays other streams about as long as the append of a large group does, because the entries above a
// replica's commit are at most what one writer had in flight.

// IsTail reports whether c holds entries in doubt that were cut off a replica. The configuration of such a copy has
// no members, only the number of the replica's configuration at the time of the cut.
func (c Copy) IsTail() bool {
	return c.Key != c.Stream() && c.Damage == nil && len(c.Log.State.Config.Members) == 0
}

// copyTail is called for a write that cuts off entries in doubt. It returns the copy that keeps those entries, and the
// writes that create that copy. It returns no writes if there is no entry to keep. The disk calls copyTail when all
// earlier writes have been applied.
func (n *Node) copyTail(cut *replication.Write) (Copy, []replication.Write, error) {
	runs, err := n.readTail(cut)
	if err != nil || len(runs) == 0 {
		return Copy{}, nil, err
	}
	key, err := n.freeKey(cut.Stream)
	if err != nil {
		return Copy{}, nil, err
	}
	log := logOf(runs)
	log.State.Config.Number, log.State.Promised = cut.State.Config.Number, cut.State.Promised
	var writes []replication.Write
	for _, run := range runs {
		writes = append(writes, replication.Write{Stream: key, State: &log.State, Entries: run.Entries, Commit: log.Commit})
	}
	return Copy{Key: key, Log: log, Void: true}, writes, nil
}

// readTail returns the entries in doubt that the given write cuts off, as ascending runs. It leaves out damaged
// entries.
func (n *Node) readTail(cut *replication.Write) (runs []replication.ReadDone, err error) {
	for to := cut.InDoubt; to > cut.Above; to-- {
		run, err := n.readers.read(replication.Read{Stream: cut.Stream, From: cut.Above + 1, To: to, MaxBytes: math.MaxInt})
		if err != nil {
			return nil, err
		}
		if run.Err != nil {
			continue
		}
		low := run.Entries[0].ID
		// A group that continues above the entries in doubt was never committed (I7). Leave out its first entries, or a
		// scrub would report the copy for ending inside a group.
		for to == cut.InDoubt && len(run.Entries) > 0 && !run.Entries[len(run.Entries)-1].GroupEnd {
			run.Entries = run.Entries[:len(run.Entries)-1]
		}
		if len(run.Entries) > 0 {
			runs = append(runs, run)
		}
		to = low
	}
	slices.Reverse(runs)
	return runs, nil
}

// logOf describes a log that consists only of the given runs of entries. If the position before the first run is
// unknown, the log begins with a gap.
func logOf(runs []replication.ReadDone) replication.Loaded {
	base := runs[0].Prev
	state := replication.State{First: base.ID + 1, Base: base, BaseAt: runs[0].PrevAt, Released: true}
	last := replication.Entry{ID: base.ID}
	for _, run := range runs {
		for _, e := range run.Entries {
			if e.ID > last.ID+1 {
				state.Gaps = append(state.Gaps, replication.Gap{Lo: last.ID + 1, Hi: e.ID - 1})
			}
			if e.Term != last.Term {
				state.History = state.History.Extend(e.Term, last.ID+1)
			}
			last = e
		}
	}
	last.Data = nil
	return replication.Loaded{State: state, Commit: base.ID, Tail: &last}
}

// freeKey returns a key for another copy of a stream. It asks the storage, because a copy that is being deleted is not
// listed any more.
func (n *Node) freeKey(stream replication.StreamID) (replication.StreamID, error) {
	for place := replication.StreamID(1); place <= placesMax; place++ {
		key := stream | place<<placeShift
		if _, taken, err := n.config.Storage.Load(key); !taken && !errors.Is(err, ErrDamaged) {
			return key, err
		}
	}
	return 0, fmt.Errorf("there are %d other copies", placesMax)
}
