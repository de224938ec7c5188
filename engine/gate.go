package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// This file is the gate: it is the only place where a node deletes a copy of a stream, and tools/checks enforces that.
// Each deletion has one of the three reasons of node.Reason. Apart from whole copies, a node deletes a prefix of a log
// for two reasons. One is a trim, which a replica follows only as far as it knows the entries to be committed
// (replication/trim.go). The other is an eviction, after the archive has the entries.

// Evict deletes the entries below req.First from the members. They must be archived, and so remain part of the
// stream.
func (t *Tiers) Evict(ctx context.Context, req TrimRequest) error {
	if a := t.known(req.Stream, 1); req.First > max(a.First, a.Last.ID+1) {
		return &Error{Op: "evict", Stream: req.Stream, Err: fmt.Errorf("entry %d is not archived", req.First-1)}
	}
	_, err := t.engine.trimReplicas(ctx, req)
	return err
}

// HostSurvivor is Replicas.Host for a survivor of a recovery. It gives up entries only once they are safe elsewhere.
func (t *Tiers) HostSurvivor(id replication.StreamID, config replication.Configuration, join Join) error {
	if join.Alone {
		// node.RaiseTo starts the survivor's new log in configuration config.Recovered-1, so a repeated call does not
		// void that log.
		if err := t.engine.Replicas.Void(id, config.Recovered-1); err != nil {
			return err
		}
	}
	return t.engine.Replicas.hostSoon(id, hosting{config, join})
}

var errStarting = errors.New("the node is still starting")

// secure makes sure that no entry is lost when a survivor of a recovery deletes its entries up to join.GivenUp. The
// archive should have those entries, but its objects may be damaged. So secure reads them back. Unless the archive has
// the very same entries, it keeps the survivor's copy for an operator.
func (t *Tiers) secure(id replication.StreamID, join Join) error {
	e, last := t.engine, join.GivenUp
	c, ok := e.node.Below(id, last)
	if !ok {
		return nil
	}
	if t.of(id) == nil {
		return errStarting
	}
	e.cfg.Logger.Info("a survivor reads its archived entries back before it gives them up", "stream", id)
	doubt := t.findInArchive(c, join)
	if doubt == nil || e.closing.Err() != nil {
		return e.closing.Err()
	}
	defer e.Upkeep.Lock(id)()
	if c, ok = e.node.Below(id, last); !ok {
		return nil
	}
	e.cfg.Logger.Warn("a copy may have entries that the archive lacks, and stays until an operator discards it", "stream", id, "reason", doubt)
	return e.node.Keep(c, e.Replicas.sizeInPlace(id))
}

// findInArchive returns an error unless the entries that c gives up are archived, or were trimmed by this cluster.
func (t *Tiers) findInArchive(c node.Copy, join Join) error {
	first, last := c.Log.State.First, min(join.GivenUp, c.Log.Tail.ID)
	compared := min(last, c.Log.Commit) // above the commit, an entry that differs was never acknowledged
	if join.Unsure {
		compared = last
	}
	own, _, err := t.engine.Replicas.lastPosition(c, compared)
	if err != nil {
		return err
	}
	if err := t.readBack(t.engine.closing, c.Stream(), first, last, own); err != nil {
		return err
	}
	if join.Unsure && first < t.First(c.Stream(), 1) { // readBack has refreshed the catalog
		return fmt.Errorf("entry %d is trimmed, perhaps by another copy of this cluster", first)
	}
	return nil
}

// lastPosition returns the position of the highest entry that copy c has at or below the parameter last. The result ok
// is false if the copy has no such entry.
func (rs *Replicas) lastPosition(c node.Copy, last replication.EntryID) (at replication.Position, ok bool, err error) {
	return node.FirstPosition(rs.engine.cfg.Storage.Scan(node.ScanRequest{Stream: c.Key, From: c.Log.State.First, To: last, Descending: true, NoData: true}))
}

// Delete removes what this node has of a stream whose DROP the catalog has committed: its claim, its replica
// and all copies.
func (rs *Replicas) Delete(id replication.StreamID) error {
	rs.engine.dropClaims(id)
	rs.afterMove(id, nil)
	return rs.engine.Upkeep.Do(id, func() error { return rs.eraseDropped(id) })
}

// eraseDropped deletes all copies of a dropped stream. The caller holds the stream's lock in Engine.Upkeep.
func (rs *Replicas) eraseDropped(id replication.StreamID) error {
	rs.afterMove(id, nil) // an overdue Host may have started to move a copy since Delete
	// The replica goes first, because its last writes may set entries aside.
	if err := rs.erase(id, []node.Copy{{Key: id}}, node.ReasonDropped); err != nil {
		return err
	}
	if err := rs.erase(id, rs.inactiveCopies(id), node.ReasonDropped); err != nil {
		return err
	}
	rs.engine.forgetDropped(id)
	return nil
}

// Discard deletes a copy of a stream at an operator's request, and reports whether there was one. If there are
// several copies, it deletes only the newest, which is the one that reads see. The operator can then read the next
// one. config is the stream's configuration, or zero if the catalog does not know the stream.
func (rs *Replicas) Discard(id replication.StreamID, config replication.Configuration) (bool, error) {
	defer rs.engine.Upkeep.Lock(id)()
	c, ok := newestOf(rs.inactiveCopies(id))
	if want := rs.waiveKeeping(c); want != nil {
		rs.engine.cfg.Logger.Warn("an operator has discarded the entries that a survivor could not keep", "stream", id,
			"last_entry", want.join.GivenUp)
		rs.engine.Blocked.Set(id, nil)
		return true, rs.host(id, *want)
	}
	if !ok || !slices.ContainsFunc(rs.spare(id, config), func(s node.Copy) bool { return s.Key == c.Key }) {
		return false, nil
	}
	return true, rs.erase(id, []node.Copy{c}, node.ReasonDiscarded)
}

// waiveKeeping stops the attempts of secure to save c, if c is a survivor's copy that cannot be read. It returns the
// replica that was waiting to be hosted after those attempts, or nil. That replica deletes only the entries up to
// Join.GivenUp, as it would have done after a successful save. It continues with the remaining entries, which the
// stream may need. The caller holds the stream's lock in Engine.Upkeep.
func (rs *Replicas) waiveKeeping(c node.Copy) *hosting {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	want := rs.vacating[c.Key]
	if want == nil || c.Void || !c.IsUnreadable() {
		return nil
	}
	delete(rs.vacating, c.Key)
	return want
}

// Successors describes the members that have taken over a stream.
type Successors struct {
	Config   replication.Configuration // a configuration in which a term has served
	Point    replication.EntryID       // at or above every entry committed before that term
	Replicas int                       // how many members the stream should have, if it has fewer
}

// DeleteCopied deletes this node's spare copies of a stream, once every member holds all their entries. It asks the
// members only after the copies were set aside. A copy stays if it has entries that the stream lacks.
//
// done is false if the caller has to try again later, because a member is incomplete, does not answer, or has yet to
// verify its entries.
func (rs *Replicas) DeleteCopied(ctx context.Context, id replication.StreamID, s Successors) (done bool, err error) {
	copies := rs.spare(id, s.Config)
	if len(copies) == 0 || s.Config.Old != nil || len(s.Config.Members) < s.Replicas {
		return true, nil // the caller tries again in the next configuration
	}
	if !s.Config.Complete(rs.engine.Reports(ctx, id, s.Config), s.Point) {
		return false, nil
	}
	if !rs.engine.Verifier.MembersVerified(ctx, id, s.Config) {
		return false, nil
	}
	var copied []node.Copy
	for _, c := range copies {
		held, err := rs.membersHold(ctx, c, s)
		if err != nil {
			return false, err
		}
		if held {
			copied = append(copied, c)
		} else {
			rs.engine.cfg.Logger.Warn("a copy may have entries that its stream has lost, and stays until an operator discards it", "stream", id)
		}
	}
	var erased atomic.Bool
	err = rs.engine.Upkeep.Do(id, func() error {
		if rs.engine.Moved(id) > s.Config.Number { // this node may be a member again, and the copy its replica
			return nil
		}
		if !slices.EqualFunc(rs.spare(id, s.Config), copies, func(a, b node.Copy) bool { return a.Key == b.Key }) {
			return nil // a void copy has moved, and a replica now has its old key
		}
		defer erased.Store(true)
		return rs.erase(id, copied, node.ReasonCopied)
	})
	return erased.Load(), err
}

// spare lists the copies of a stream on this node that may ever be deleted. A member's damaged replica is not among
// them. The node would forget what it has promised and acknowledged, and would then vote with an empty replica.
func (rs *Replicas) spare(id replication.StreamID, config replication.Configuration) []node.Copy {
	member := rs.engine.newest(id, config).Has(rs.engine.cfg.Self)
	return slices.DeleteFunc(slices.Clone(rs.inactiveCopies(id)), func(c node.Copy) bool { return member && !c.Void })
}

// membersHold reports whether the members' log includes the log of c. The members must be complete. It is enough to
// compare the chains at one entry, since a chain covers all entries before it.
func (rs *Replicas) membersHold(ctx context.Context, c node.Copy, s Successors) (bool, error) {
	if c.Damage != nil { // its contents are unknown, but only a recovery loses entries
		return s.Config.Recovered == 0, nil
	}
	if c.IsKept() { // it is kept for its first entries, which the members and the archive may lack
		return false, nil
	}
	if c.Log.Tail == nil {
		return true, nil
	}
	// A tail is a copy of entries that a replica has truncated without knowing whether they were committed. At that
	// time, the stream had already committed entries with those ids. Unless the stream was recovered since, the members
	// or the archive have the committed entries, and any entry of the tail that differs was never committed.
	if c.IsTail() && c.Log.State.Config.Number >= s.Config.Recovered && c.Log.Tail.ID <= s.Point {
		err := rs.engine.Tiers.readBack(ctx, c.Stream(), c.Log.State.First, c.Log.Tail.ID, replication.Position{})
		return err == nil, err
	}
	// The entries above a copy's commit need no check: each is either committed at or below Point, or never will be.
	// A void copy is different. Its entries may have been acknowledged, and then lost with the majority.
	last := c.Log.Commit
	if c.Void {
		last = c.Log.Tail.ID
	}
	own, ok, err := rs.lastPosition(c, last)
	switch {
	case errors.Is(err, node.ErrDamaged):
		return s.Config.Recovered == 0, nil
	case err != nil || !ok:
		return err == nil, err
	case own.ID > s.Point:
		return false, nil
	}
	theirs, err := rs.positionOn(ctx, s.Config.Members[0], c.Stream(), own.ID)
	if KindOf(err) == KindTrimmed {
		if c.Void { // its entries may differ from those that were trimmed
			return false, nil
		}
		err = rs.engine.Tiers.readBack(ctx, c.Stream(), c.Log.State.First, own.ID, own) // perhaps only evicted
		return err == nil, err
	}
	return err == nil && theirs == own, err
}

// positionOn returns the position of a committed entry in the replica of a member.
func (rs *Replicas) positionOn(ctx context.Context, member replication.NodeID, id replication.StreamID, entry replication.EntryID) (at replication.Position, err error) {
	ctx, cancel := context.WithTimeout(ctx, rs.engine.Patience.question())
	defer cancel()
	req := node.ScanRequest{Stream: id, From: entry, To: entry, NoData: true}
	if member == rs.engine.cfg.Self {
		err = rs.engine.ServeScan(ctx, req, func(e *replication.Entry) error { at = e.Position(); return nil })
	} else if scan, failed := rs.engine.cfg.Peers.Scan(ctx, member, req); failed != nil {
		err = failed
	} else {
		at, _, err = node.FirstPosition(scan)
	}
	if err == nil && at.ID != entry {
		err = fmt.Errorf("node %v does not have entry %d", member, entry)
	}
	return at, FromPeer(err)
}

// erase deletes copies of a stream. The caller holds the stream's lock in Engine.Upkeep.
func (rs *Replicas) erase(id replication.StreamID, copies []node.Copy, why node.Reason) error {
	for _, c := range copies {
		if err := rs.node.Delete(c.Key, why); err != nil {
			return rs.engine.failure("delete", id, err)
		}
		if c.Key == id {
			rs.engine.Verifier.Forget(id)
		}
	}
	return nil
}
