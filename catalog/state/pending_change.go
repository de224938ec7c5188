package state

import (
	"errors"
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// The members of an independent stream confirm its definition without the catalog, so they may go on confirming one
// that the catalog has replaced:
//
//  1. Stream x is on A, B and C, which are cut off from the catalog.
//  2. x is dropped, and a new x is created on other nodes.
//  3. A and B confirm the old x to each other. Now the name has two leaders.
//
// So the fold marks a change of such a stream, or of one of its consumers, as pending. While the mark lasts, the
// statement does not succeed, and the fold refuses to give a lost name to another stream. Package control/enforcer
// clears the mark once a majority of the members, and then the writer's node, know of the change.
//
// In this file, a mark is always a PendingChange. It is not the Mark of a prepared commit (prepared.go).

// PendingChange marks a log that has changes of which its members may not know yet. It is never changed in place.
type PendingChange struct {
	ID       replication.StreamID
	Last     replication.EntryID // the version of the newest of these changes
	Enforced replication.EntryID // the changes up to this version are no longer pending

	name   Ref                       // the last name of the log
	config replication.Configuration // the log's configuration at Last, kept in case the log is dropped
	owner  rights.OID                // the log's owner, kept for the same reason
	lost   []lostName
}

// lostName is a name that a log has lost, with the version of the change that took the name away.
type lostName struct {
	Ref
	version replication.EntryID
}

// Concerns reports whether the log has the given name, or has lost it and keeps it reserved.
func (p PendingChange) Concerns(name Ref) bool {
	return p.name == name || slices.ContainsFunc(p.lost, func(l lostName) bool { return l.Ref == name })
}

// PendingChanges lists the pending changes of all logs.
func (s *Snapshot) PendingChanges() []PendingChange { return s.pending.Values() }

// PendingChange returns the pending change of a log, if it has one.
func (s *Snapshot) PendingChange(log replication.StreamID) (PendingChange, bool) {
	return s.pending.Get(log)
}

// PendingFor lists the pending changes that concern a name.
func (s *Snapshot) PendingFor(name Ref) []PendingChange {
	return slices.DeleteFunc(s.PendingChanges(), func(p PendingChange) bool { return !p.Concerns(name) })
}

// LogOf describes the log of a pending change. If the log was dropped, the result has only its id, name, owner and
// last members.
func (s *Snapshot) LogOf(p PendingChange) Desc {
	if d, exists := s.StreamByID(p.ID); exists {
		return d
	}
	d := Desc{ID: p.ID, Name: p.name.Name, Config: p.config, Access: rights.Access{Owner: p.owner}}
	if p.name.Consumer {
		d.Consumer = new(Consumer)
	}
	return d
}

// DroppedOn lists the dropped logs that may still run on a node, because their DROP is pending.
func (s *Snapshot) DroppedOn(node replication.NodeID) (logs []Desc) {
	for _, p := range s.PendingChanges() {
		if !s.Has(p.ID) && p.config.Has(node) {
			logs = append(logs, s.LogOf(p))
		}
	}
	return logs
}

// PendingDetail explains to a client what a pending change is waiting for.
func (s *Snapshot) PendingDetail(p PendingChange) string {
	return fmt.Sprintf("A majority of the members (%s) and the writer's node have yet to confirm the change.",
		s.NodeNames(Except(s.LogOf(p).Config.Nodes(), s.dropped)))
}

// HintPending says what ends a pending change.
const HintPending = "The change completes by itself when these nodes can be reached; until then walle.changes lists it. " +
	"If they are lost for good, first use RECOVER FROM or DROP for every stream and consumer that has lost its majority, " +
	"although each DROP stays pending. Then use DROP NODE … FORCE for each lost node."

// ErrNamePending is in the chain of the error about a name that a pending change keeps reserved.
var ErrNamePending = errors.New("a pending change keeps the name reserved")

// checkPendingName returns an error if the log taker wants a name that another log has lost, but under which that
// other log may still be used.
func (s *Snapshot) checkPendingName(op string, name Ref, taker replication.StreamID) error {
	for _, p := range s.PendingFor(name) {
		if p.ID != taker {
			err := name.ErrorOf(op, api.KindNoQuorum)
			err.Err, err.Hint = ErrNamePending, HintPending
			err.Detail = "The name is reserved, because its RENAME or DROP is pending. " + s.PendingDetail(p)
			return err
		}
	}
	return nil
}

// mayBeConfirmed reports whether some node may ask the members of d to confirm its definition, instead of asking the
// catalog. After the option Independent is turned off, that stays true for as long as that change is pending.
func (s *Snapshot) mayBeConfirmed(d *Desc) bool {
	stream := d.ID
	if d.Consumer != nil {
		stream = d.Consumer.Stream
	}
	stored, _ := s.StreamByID(stream)
	_, pending := s.pending.Get(stream)
	return d.Independent == On || stored.Independent == On || pending
}

// markPending marks the current entry as a pending change of d, if d needs that, and returns the mark for the entry's
// Outcome. d is the new description, which the caller has yet to store. The parameter lost lists the names that the
// entry takes away.
func (f *Fold) markPending(d *Desc, lost ...Ref) []PendingChange {
	p, marked := f.now.pending.Get(d.ID)
	if !marked && !f.now.mayBeConfirmed(d) {
		return nil
	}
	if !marked {
		p.Enforced = f.now.version - 1
	}
	d.Redefined = f.now.version
	p.ID, p.Last, p.name, p.config, p.owner = d.ID, f.now.version, d.Ref(), d.Config, d.Access.Owner
	for _, name := range lost {
		p.lost = append(slices.Clip(p.lost), lostName{name, f.now.version})
	}
	f.now.pending.Set(d.ID, p)
	return []PendingChange{p}
}

// markAltered calls markPending for the entry of an ALTER. A change that only moves replicas has its own protocol,
// and needs no mark.
func (f *Fold) markAltered(c *StreamAltered, old, d *Desc) []PendingChange {
	switch {
	case d.Name != old.Name:
		return f.markPending(d, old.Ref())
	case c.onlyMoves():
		return nil
	}
	return f.markPending(d)
}

// markDropped calls markPending for a dropped log and for the consumers that are dropped with it. The consumers'
// marks also list the stream's name, so that a repeated DROP … CASCADE finds them.
func (f *Fold) markDropped(d Desc, consumers []Desc) []PendingChange {
	marks := f.markPending(&d, d.Ref())
	for _, c := range consumers {
		marks = append(marks, f.markPending(&c, c.Ref(), d.Ref())...)
	}
	return marks
}

// ChangesEnforced says that the members and the writer of a log know the catalog up to a version. Later changes stay
// pending, but do not hold the earlier ones back. It needs Version9.
type ChangesEnforced struct {
	ID      replication.StreamID
	Lineage Lineage
	Through replication.EntryID
}

func (f *Fold) enforceChanges(c *ChangesEnforced) Outcome {
	p, ok := f.now.pending.Get(c.ID)
	switch {
	case !ok || c.Lineage != f.now.Lineage():
		return Outcome{Err: ErrMovedOn}
	case c.Through >= p.Last:
		f.now.pending.Delete(c.ID)
	default:
		p.Enforced = max(p.Enforced, c.Through)
		p.lost = slices.DeleteFunc(slices.Clone(p.lost), func(l lostName) bool { return l.version <= c.Through })
		f.now.pending.Set(c.ID, p)
	}
	return Outcome{}
}

func (ch *ChangesEnforced) format(c *coder) {
	uvarint(c, &ch.ID)
	fixed64(c, &ch.Lineage)
	uvarint(c, &ch.Through)
}

func (c *coder) pendingChange(p *PendingChange) {
	uvarint(c, &p.ID)
	uvarint(c, &p.Last)
	uvarint(c, &p.Enforced)
	c.ref(&p.name)
	c.configuration(&p.config)
	uvarint(c, &p.owner)
	repeated(c, &p.lost, 3, func(l *lostName) {
		c.ref(&l.Ref)
		uvarint(c, &l.version)
	})
}

func (c *coder) ref(r *Ref) {
	c.string(&r.Name)
	c.bool(&r.Consumer)
}
