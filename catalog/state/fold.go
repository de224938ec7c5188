package state

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tidwall/btree"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// firstStream is added to the id of an entry to get the id of the stream that it creates.
// Lower ids are reserved for the system's own streams.
const firstStream = 15

// Fold is the catalog's state machine. It applies the entries of the system stream in order, and the result is a
// Snapshot. The name comes from functional programming, where a fold reduces a list to a single value.
//
// The effect of an entry depends only on the entries before it, so all nodes get the same result without talking to
// each other. That includes failures. If two entries create a stream with the same name, every node applies the first
// and refuses the second. A refused entry stays in the log, and its Outcome says why it had no effect. For the same
// reason, the fold must never read a clock or depend on the order of a Go map, and a new release must treat old
// entries exactly as the old release did.
//
// A Fold also remembers the most recent request ids, so that a change takes effect only once even if a retry has
// appended it twice.
//
// One goroutine owns a Fold. Other goroutines use the immutable copies that Snapshot returns.
type Fold struct {
	now   Snapshot          // the current state; Snapshot copies its trees before sharing them
	chain replication.Chain // the chain value of the last entry; 0 if it is not known
	seen  seenRequests
}

// Outcome is the effect of an entry.
type Outcome struct {
	Desc    Desc  // the stream that the entry created, changed or dropped
	Err     error // why the entry had no effect, usually an *api.Error
	Repeats bool  // the request was seen before, so the entry had no effect

	Consumers []Desc          // the consumers that were dropped with the stream
	Pending   []PendingChange // the pending changes that the entry has created or extended
	Tables    []Outcome       // for TablesChanged and CommitPrepared: the outcome for each table

	Abandoned []replication.StreamID // the nameless tables that the entry has dropped
}

// NewFold returns the fold before the first entry: it has only the founders.
func NewFold(founders []Node) *Fold {
	f := &Fold{now: Snapshot{
		cluster:     VersionFirst,
		byName:      btree.NewMap[string, *Desc](0),
		byID:        btree.NewMap[replication.StreamID, *Desc](0),
		bySlot:      btree.NewMap[uint32, streamIDs](0),
		bySequence:  btree.NewMap[string, streamIDs](0),
		consumers:   btree.NewMap[string, *Desc](0),
		children:    btree.NewBTreeGOptions(child.before, btree.Options{NoLocks: true}),
		reserved:    btree.NewBTreeGOptions(formerName.before, btree.Options{NoLocks: true}),
		moving:      btree.NewMap[replication.StreamID, *Desc](0),
		fewer:       btree.NewMap[replication.StreamID, *Desc](0),
		keyed:       btree.NewMap[replication.StreamID, *Desc](0),
		byRuleName:  btree.NewMap[string, streamIDs](0),
		indexNames:  btree.NewMap[string, *Desc](0),
		indexIDs:    btree.NewMap[IndexID, *Desc](0),
		backfilling: btree.NewMap[replication.StreamID, *Desc](0),
		recovering:  btree.NewMap[replication.StreamID, *Desc](0),
		archived:    btree.NewMap[replication.StreamID, *Desc](0),
		garbage:     btree.NewMap[replication.StreamID, Garbage](0),
		pending:     btree.NewMap[replication.StreamID, PendingChange](0),
		owned:       btree.NewMap[rights.OID, int](0),
		system:      SystemConfiguration(founders),
		streams:     btree.NewMap[replication.NodeID, int](0),
		placed:      btree.NewBTreeGOptions(placed.before, btree.Options{NoLocks: true}),
		rights:      rights.Initial(),
	}}
	for _, n := range founders {
		f.putNode(n)
	}
	return f
}

// Now returns the current catalog without copying it. It changes with the next Apply, so it must not be kept.
func (f *Fold) Now() *Snapshot { return &f.now }

// Position returns the last entry that was applied. The result's Chain is 0 if the chain value is not known.
func (f *Fold) Position() replication.Position {
	return replication.Position{ID: f.now.version, Chain: f.chain}
}

// Snapshot returns an immutable copy of the current catalog.
func (f *Fold) Snapshot() *Snapshot { return new(f.now.copied(false)) }

// copied returns s with its own copy-on-write copies of all trees. copyMap explains the parameter shared.
func (s Snapshot) copied(shared bool) Snapshot {
	s.byName = copyMap(s.byName, shared)
	s.byID = copyMap(s.byID, shared)
	s.bySlot = copyMap(s.bySlot, shared)
	s.bySequence = copyMap(s.bySequence, shared)
	s.consumers = copyMap(s.consumers, shared)
	s.children = copySet(s.children, shared)
	s.reserved = copySet(s.reserved, shared)
	s.moving = copyMap(s.moving, shared)
	s.fewer = copyMap(s.fewer, shared)
	s.keyed = copyMap(s.keyed, shared)
	s.byRuleName = copyMap(s.byRuleName, shared)
	s.indexNames = copyMap(s.indexNames, shared)
	s.indexIDs = copyMap(s.indexIDs, shared)
	s.backfilling = copyMap(s.backfilling, shared)
	s.recovering = copyMap(s.recovering, shared)
	s.archived = copyMap(s.archived, shared)
	s.garbage = copyMap(s.garbage, shared)
	s.pending = copyMap(s.pending, shared)
	s.owned = copyMap(s.owned, shared)
	s.placed = copySet(s.placed, shared)
	s.streams = copyMap(s.streams, shared)
	s.nameChanges = slices.Clip(s.nameChanges)
	return s
}

// Clone returns an independent copy.
func (f *Fold) Clone() *Fold {
	c := &Fold{now: *f.Snapshot(), chain: f.chain}
	for _, r := range f.seen.inOrder() {
		c.seen.add(r)
	}
	return c
}

// Encodable returns a copy that is good only for encoding. Unlike Clone, it takes constant time.
func (f *Fold) Encodable() *Fold {
	return &Fold{now: *f.Snapshot(), chain: f.chain, seen: seenRequests{list: f.seen.inOrder()}}
}

// Apply applies the next entry of the system stream. If the fold refuses the change, the reason is in Outcome.Err.
// The error result means something worse: the entry is out of order, cannot be decoded, or belongs to another
// history.
func (f *Fold) Apply(e *replication.Entry) (RequestID, Change, Outcome, error) {
	if e.ID != f.now.version+1 {
		return 0, nil, Outcome{}, fmt.Errorf("catalog at version %d got entry %d", f.now.version, e.ID)
	}
	req, c, err := DecodeChange(e.Data)
	if err != nil {
		return 0, nil, Outcome{}, fmt.Errorf("entry %d: %w", e.ID, err)
	}
	if f.chain != 0 && f.chain.Next(e.Sum) != e.Chain {
		return 0, nil, Outcome{}, fmt.Errorf("entry %d: %w", e.ID, ErrDiverged)
	}
	f.now.version, f.chain = e.ID, e.Chain
	if !f.seen.add(req) {
		return req, c, Outcome{Repeats: true}, nil
	}
	return req, c, f.changeUnlessMarked(e, c), nil
}

// ErrDiverged means that the catalog was recovered without changes that this node knows. The node has to reread the
// catalog, which it does at its next start.
var ErrDiverged = errors.New("the catalog was recovered from another node, without changes that this node knows: start this node again")

func (f *Fold) change(e *replication.Entry, c Change) Outcome {
	switch c := c.(type) {
	case *NodeAnnounced:
		return f.announceAt(e, c)
	case *StreamCreated:
		return f.create(e, c)
	case *LeaseNoted:
		return f.noteLease(c)
	case *LeaseWaitsEnded:
		return f.endLeaseWaits(c)
	case *StreamDropped:
		return f.drop(e, c)
	case *StreamAltered:
		return f.alter(e, c)
	case *StreamDefined:
		return f.define(e, c)
	case *TablesChanged:
		return f.allOrNothing(func(copied *Fold) Outcome { return copied.applyTables(e, c) })
	case *CommitPrepared:
		return f.allOrNothing(func(copied *Fold) Outcome { return copied.prepare(e, c) })
	case *TrialEnforced:
		return f.enforceTrial(c)
	case *CommitAbandoned:
		return f.abandon(c)
	case *ColumnsRedefined:
		return f.redefineColumns(e, c)
	case *ColumnsAltered:
		return f.alterColumns(e, c)
	case *IndexCreated:
		return f.createIndex(c)
	case *IndexDropped:
		return f.dropIndex(c)
	case *IndexLabeled:
		return f.labelIndex(c)
	case *NumbersReserved:
		return f.reserveNumbers(c)
	case *NumbersReturned:
		return f.returnNumbers(c)
	case *CounterSet:
		return f.setCounter(c)
	case *PurgeIntervalSet:
		return f.setPurgeInterval(e, c)
	case *NodePurged:
		return f.notePurge(c)
	case *StreamMoved:
		return f.move(c)
	case *HomeSet:
		return f.setHome(c)
	case *SystemSized:
		return f.sizeSystem(c)
	case *BackupRecorded:
		return f.recordBackup(e, c)
	case *MaxBackupAgeSet:
		return f.setMaxBackupAge(c)
	case *VersionRaised:
		f.raiseTo(Version6)
		return Outcome{}
	case *NodeChanged:
		return f.changeNode(c)
	case *StreamRecovered:
		return f.recoverStream(c)
	case *ClusterRecovered:
		return f.recoverCluster(c)
	case *ClusterChanged:
		return f.changeCluster(c)
	case *StreamRestored:
		return f.restored(e, c)
	case *RightsChanged:
		return f.changeRights(e, c)
	case *StreamBackfilled:
		return f.closeBackfill(c)
	case *StreamResumed:
		return f.resume(c)
	case *StreamFound:
		return f.found(e, c)
	case *NodeSearched:
		return f.searched(c)
	case *IDsSkipped:
		return f.skipIDs(c)
	case *ConsumerStarted:
		return f.startConsumer(e, c)
	case *ArchiveChanged:
		return f.changeArchive(c)
	case *StreamArchived:
		return f.archiveStream(e, c)
	case *WriterSettled:
		return f.settleWriter(e, c)
	case *ChangesEnforced:
		return f.enforceChanges(c)
	case *GarbageDeleted:
		return f.deleteGarbage(c)
	}
	panic(fmt.Sprintf("catalog: change %T without a fold", c))
}

// allOrNothing makes changes in a copy of the catalog, which replaces the original only if all of them succeed.
func (f *Fold) allOrNothing(change func(copied *Fold) Outcome) Outcome {
	copied := &Fold{now: *f.Snapshot()}
	out := change(copied)
	if out.Err == nil {
		f.now = copied.now
	}
	return out
}

func (f *Fold) announce(c *NodeAnnounced) Outcome {
	if err := f.now.Refusal(c.Node); err != nil {
		return Outcome{Err: err}
	}
	f.putNode(c.Node)
	f.raiseVersion()
	return Outcome{}
}

// putNode adds n, or replaces the node with the same identity.
func (f *Fold) putNode(n Node) {
	put, nodes := stateNode{Node: n}, slices.Clone(f.now.nodes)
	if i := f.now.nodeIndex(n.ID); i >= 0 {
		put.state, put.purged = nodes[i].state, nodes[i].purged
		nodes = slices.Delete(nodes, i, i+1)
	}
	i, _ := slices.BinarySearchFunc(nodes, n.Name, func(o stateNode, name string) int {
		return strings.Compare(o.Name, name)
	})
	f.now.setNodes(slices.Insert(nodes, i, put))
}

func (f *Fold) create(e *replication.Entry, c *StreamCreated) Outcome {
	if refused := f.now.checkNew("create", c); refused.Err != nil {
		return refused
	}
	if err := cmp.Or(f.now.checkStart(c.Consumer), f.now.checkArchived(c.Options, c.Consumer)); err != nil {
		return Outcome{Err: err}
	}
	if err := f.now.checkNames("create", new(Desc), &Desc{Name: c.Name, Schema: c.Schema, Consumer: c.Consumer}); err != nil {
		return Outcome{Err: err}
	}
	// The stream must still have its name. A rename that came before this entry has not reserved the former name for
	// the consumer.
	if c.Reads != "" {
		if _, ok := f.meant(c.Consumer.Stream, c.Reads); !ok {
			return Outcome{Err: Invalid("The stream was renamed while the statement ran.", "Repeat the statement.")}
		}
	}
	return f.add(e, c, f.newID(), replication.Configuration{Number: 1, Members: c.Members})
}

// add adds a stream with an id and its first configuration.
func (f *Fold) add(e *replication.Entry, c *StreamCreated, id replication.StreamID, config replication.Configuration) Outcome {
	if d, ok := f.now.Find(c.ref()); ok {
		return Outcome{Desc: d, Err: c.ref().ErrorOf("create", api.KindExists)}
	}
	d, err := f.describeNew(e, c, id, config)
	if err != nil {
		return Outcome{Err: err}
	}
	if c.Consumer != nil {
		f.addConsumer(d, *c.Consumer)
	}
	f.revise(d)
	f.put(d)
	f.load(d, 1)
	return Outcome{Desc: *d}
}

// describeNew returns the stream that add would add.
func (f *Fold) describeNew(e *replication.Entry, c *StreamCreated, id replication.StreamID, config replication.Configuration) (*Desc, error) {
	for _, m := range c.Members {
		if f.now.nodeIndex(m) < 0 {
			return nil, &api.Error{Op: "create", Kind: api.KindInvalid, Name: c.Name,
				Detail: fmt.Sprintf("There is no node with identity %v.", m)}
		}
	}
	owner := c.owner()
	if _, ok := f.now.rights.ByOID(owner); !ok {
		return nil, &api.Error{Op: "create", Kind: api.KindInvalid, Name: c.Name, Detail: "The role was dropped."}
	}
	return &Desc{
		ID:        id,
		Name:      c.Name,
		Config:    config,
		Options:   Options{}.with(c.Options),
		CreatedAt: time.UnixMicro(e.AppendedAt).UTC(),
		Named:     e.ID,
		Pinned:    c.Pinned || f.now.cluster < VersionMembership,
		Regions:   c.Regions,
		Follows:   c.Follows,
		Recovery:  Recovery{TargetReplicas: c.Replicas},
		Access:    f.now.rights.NewStream(owner),
		Schema:    c.Schema,
		Shared:    c.Shared,
		Counted:   c.Schema.uncounted(),
	}, nil
}

func (f *Fold) drop(e *replication.Entry, c *StreamDropped) Outcome {
	d, ok := f.meant(c.ID, c.Named)
	if !ok {
		return Outcome{Err: &api.Error{Op: "drop", Kind: api.KindNoStream, Stream: c.ID}}
	}
	consumers := slices.Collect(f.now.ConsumersOf(d.ID))
	if len(consumers) > 0 && !c.Cascade {
		return Outcome{Err: errConsumed(d, consumers)}
	}
	f.noteName(e, d, "")
	if d.Archived != nil {
		f.noteGarbage(e, d.ID, everything)
	}
	consumers = f.dropConsumers(consumers)
	marks := f.markDropped(*d, consumers)
	f.remove(d)
	f.passKeyNames(d.Indexes)
	return Outcome{Desc: *d, Consumers: consumers, Pending: marks}
}

// remove removes d from the catalog and from all its indexes.
func (f *Fold) remove(d *Desc) {
	if d.Consumer != nil {
		f.now.children.Delete(child{d.Consumer.Stream, d.ID})
		for _, name := range d.Consumer.FormerNames {
			f.now.reserved.Delete(formerName{name, d.ID})
		}
	}
	f.unlistIndexes(d.ID)
	f.unlistDerived(d.ID)
	f.now.byID.Delete(d.ID)
	f.now.namespace(d.Ref()).Delete(d.Name)
	f.now.moving.Delete(d.ID)
	f.now.fewer.Delete(d.ID)
	f.now.keyed.Delete(d.ID)
	f.now.archived.Delete(d.ID)
	f.now.backfilling.Delete(d.ID)
	f.now.recovering.Delete(d.ID)
	f.countOwned(d.Access.Owner, -1)
	f.load(d, -1)
}

func (f *Fold) alter(e *replication.Entry, c *StreamAltered) Outcome {
	old, ok := f.meant(c.ID, c.Named)
	if !ok {
		return Outcome{Err: &api.Error{Op: "alter", Kind: api.KindNoStream, Stream: c.ID}}
	}
	if err := f.checkAltered(old, c); err != nil {
		return Outcome{Desc: *old, Err: err}
	}
	d := *old
	if c.Name != "" && c.Name != old.Name {
		d.rename(e, c.Name)
	}
	if c.KeepsNames {
		d.Schema = f.now.keepNames(old, d.Name, d.Schema)
	}
	if c.Place != nil {
		d = d.asked(c.Place, f.now.cluster)
	}
	if d.Name != old.Name {
		f.noteName(e, old, d.Name)
		f.reserveName(old)
	}
	f.setOptions(&d, c.Options)
	d.hold(c.Hold)
	d.changeWorkers(c)
	marks := f.markAltered(c, old, &d)
	f.revise(&d)
	f.replace(old, &d)
	return Outcome{Desc: d, Pending: marks}
}

// checkAltered returns an error if a stream cannot be changed as c says.
func (f *Fold) checkAltered(d *Desc, c *StreamAltered) error {
	if err := cmp.Or(f.now.checkArchived(c.Options, d.Consumer), d.Schema.CheckOptions(c.Options), d.checkService(c.Options, d.Shared)); err != nil {
		return err
	}
	if c.Name != "" && c.Name != d.Name {
		name := Ref{Name: c.Name, Consumer: d.Consumer != nil}
		if _, taken := f.now.Find(name); taken {
			return name.ErrorOf("alter", api.KindExists)
		}
		if err := cmp.Or(f.now.checkReserved("alter", name, d.ID), f.now.checkNames("alter", d, &Desc{Name: c.Name, Consumer: d.Consumer})); err != nil {
			return err
		}
	}
	if c.Place != nil {
		return f.follows(d, c.Place.From, c.Place.Members)
	}
	return nil
}

// replace replaces the description of a stream.
func (f *Fold) replace(old, d *Desc) {
	if d.Name != old.Name {
		f.now.namespace(old.Ref()).Delete(old.Name)
	}
	if d.Config.Number != old.Config.Number { // the members have changed
		f.load(old, -1)
		f.load(d, 1)
		d.Backfill = f.nextBackfill(old.Backfill, old.Config, d.Config)
		d.Pins = f.nextPins(old, d)
	}
	f.put(d)
}

// meant finds the stream that a statement refers to. The stream must still have the name
// by which the statement found it.
func (f *Fold) meant(id replication.StreamID, named string) (*Desc, bool) {
	d, ok := f.now.byID.Get(id)
	return d, ok && (named == "" || named == d.Name)
}

// put stores the description of a stream, and updates the indexes. If the stream has been renamed or has other
// members, use replace.
func (f *Fold) put(d *Desc) {
	f.keepLeases(d)
	f.listIndexes(d)
	f.listDerived(d)
	d.Restoring = d.Restoring && d.mayStayAlone()
	isNamed := !d.IsNameless()
	if isNamed {
		f.now.namespace(d.Ref()).Set(d.Name, d)
	}
	if d.Consumer != nil && d.Consumer.Stream != 0 {
		f.now.children.Set(child{d.Consumer.Stream, d.ID})
		for _, name := range d.Consumer.FormerNames {
			f.now.reserved.Set(formerName{name, d.ID})
		}
	}
	if old, replaced := f.now.byID.Set(d.ID, d); replaced {
		f.countOwned(old.Access.Owner, -1)
	}
	f.countOwned(d.Access.Owner, 1)
	list(f.now.moving, d, d.Config.Old != nil)
	list(f.now.fewer, d, d.Config.Old == nil && (d.Recovery.TargetReplicas > 0 || d.PendingMove.Reverted))
	_, keyed := d.Schema.KeyIndex()
	list(f.now.keyed, d, isNamed && (keyed || d.Indexes != nil || d.HasTrial()))
	list(f.now.archived, d, d.Archived != nil)
	list(f.now.backfilling, d, d.Backfill.Open || d.IsRecovering())
	list(f.now.recovering, d, d.IsRecovering())
}

// list adds d to an index of streams, or removes d from that index if the boolean argument is false.
func list(streams sortedMap[replication.StreamID, *Desc], d *Desc, on bool) {
	if on {
		streams.Set(d.ID, d)
	} else {
		streams.Delete(d.ID)
	}
}

// load updates the number of replicas on each of d's nodes. The last argument is 1 to add d's replicas, and -1 to
// remove them.
func (f *Fold) load(d *Desc, by int) {
	for _, m := range d.Config.Nodes() {
		f.now.streams.Set(m, f.now.StreamsOn(m)+by)
		if p := (placed{m, d.ID}); by > 0 {
			f.now.placed.Set(p)
		} else {
			f.now.placed.Delete(p)
		}
	}
}

// seenMax is how many requests the fold remembers. A retry is recognized as long as fewer than seenMax changes lie
// between it and the first attempt. That is many more than can be in progress at a time.
const seenMax = 8192

// seenRequests holds the most recent requests.
type seenRequests struct {
	list []RequestID // the oldest first; elements are never overwritten, so copies can share them
	set  map[RequestID]struct{}
}

// add records r. It returns false if r was recorded before.
func (s *seenRequests) add(r RequestID) bool {
	if _, ok := s.set[r]; ok {
		return false
	}
	if s.set == nil {
		s.set = make(map[RequestID]struct{})
	}
	s.set[r] = struct{}{}
	if s.list = append(s.list, r); len(s.list) > seenMax {
		delete(s.set, s.list[0])
		s.list = s.list[1:]
	}
	return true
}

// inOrder lists the recorded requests, the oldest first.
func (s *seenRequests) inOrder() []RequestID {
	return slices.Clip(s.list)
}
