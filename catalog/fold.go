package catalog

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tidwall/btree"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// firstStream is added to the id of an entry to get the id of the stream that it creates.
// Lower ids are reserved for the system's own streams.
const firstStream = 15

// fold builds a Snapshot from the entries of the system stream. The effect of an entry
// depends only on the entries before it, so all nodes get the same result. An entry that
// is not valid at its place, such as one that creates a name which the entry before has
// taken, has no effect on any node. One goroutine owns a fold.
type fold struct {
	now   Snapshot          // not shared: snapshot copies its trees
	chain replication.Chain // of the last entry; 0 if it is not known
	seen  seenRequests
}

// outcome is the effect of an entry.
type outcome struct {
	desc    Desc  // the stream that it created, changed or dropped
	err     error // an *engine.Error if it had no effect
	repeats bool  // the request was seen before, so the entry had no effect

	consumers []Desc // those that were dropped with the stream
}

// newFold returns the fold before the first entry: it has only the founders.
func newFold(founders []Node) *fold {
	f := &fold{now: Snapshot{
		cluster:   VersionFirst,
		byName:    btree.NewMap[string, *Desc](0),
		byID:      btree.NewMap[replication.StreamID, *Desc](0),
		consumers: btree.NewMap[string, *Desc](0),
		children:  btree.NewBTreeGOptions(child.before, btree.Options{NoLocks: true}),
		reserved:  btree.NewBTreeGOptions(formerName.before, btree.Options{NoLocks: true}),
		moving:    btree.NewMap[replication.StreamID, *Desc](0),
		fewer:     btree.NewMap[replication.StreamID, *Desc](0),
		keyed:     btree.NewMap[replication.StreamID, *Desc](0),
		filling:   btree.NewMap[replication.StreamID, *Desc](0),
		gathering: btree.NewMap[replication.StreamID, *Desc](0),
		owned:     btree.NewMap[rights.OID, int](0),
		system:    SystemConfiguration(founders),
		streams:   btree.NewMap[replication.NodeID, int](0),
		placed:    btree.NewBTreeGOptions(placed.before, btree.Options{NoLocks: true}),
		rights:    rights.Initial(),
	}}
	for _, n := range founders {
		f.putNode(n)
	}
	return f
}

// snapshot returns an immutable copy of the current catalog.
func (f *fold) snapshot() *Snapshot {
	s := f.now
	s.byName = f.now.byName.Copy()
	s.byID = f.now.byID.Copy()
	s.consumers = f.now.consumers.Copy()
	s.children = f.now.children.Copy()
	s.reserved = f.now.reserved.Copy()
	s.moving = f.now.moving.Copy()
	s.fewer = f.now.fewer.Copy()
	s.keyed = f.now.keyed.Copy()
	s.filling = f.now.filling.Copy()
	s.gathering = f.now.gathering.Copy()
	s.owned = f.now.owned.Copy()
	s.placed = f.now.placed.Copy()
	s.streams = f.now.streams.Copy()
	s.nameChanges = slices.Clip(f.now.nameChanges)
	return &s
}

// clone returns an independent copy.
func (f *fold) clone() *fold {
	c := &fold{now: *f.snapshot(), chain: f.chain}
	for _, r := range f.seen.inOrder() {
		c.seen.add(r)
	}
	return c
}

// encodable returns a copy that can only be encoded. Unlike clone, it takes constant time.
func (f *fold) encodable() *fold {
	return &fold{now: *f.snapshot(), chain: f.chain, seen: seenRequests{list: f.seen.inOrder()}}
}

// apply applies one entry, which must be the next.
func (f *fold) apply(e *replication.Entry) (requestID, change, outcome, error) {
	if e.ID != f.now.version+1 {
		return 0, nil, outcome{}, fmt.Errorf("catalog at version %d got entry %d", f.now.version, e.ID)
	}
	req, c, err := decodeChange(e.Data)
	if err != nil {
		return 0, nil, outcome{}, fmt.Errorf("entry %d: %w", e.ID, err)
	}
	if f.chain != 0 && f.chain.Next(e.Sum) != e.Chain {
		return 0, nil, outcome{}, fmt.Errorf("entry %d: %w", e.ID, errDiverged)
	}
	f.now.version, f.chain = e.ID, e.Chain
	if !f.seen.add(req) {
		return req, c, outcome{repeats: true}, nil
	}
	return req, c, f.change(e, c), nil
}

// errDiverged means that the catalog was recovered without changes that this node knows. The node has to
// read it anew, which it does at its start.
var errDiverged = errors.New("the catalog was recovered from another node, without changes that this node knows: start this node again")

func (f *fold) change(e *replication.Entry, c change) outcome {
	switch c := c.(type) {
	case *nodeAnnounced:
		return f.announce(c)
	case *streamCreated:
		return f.create(e, c)
	case *leaseNoted:
		return f.noteLease(c)
	case *embargoesLifted:
		return f.liftEmbargoes(c)
	case *streamDropped:
		return f.drop(e, c)
	case *streamAltered:
		return f.alter(e, c)
	case *columnsAltered:
		return f.alterColumns(e, c)
	case *streamMoved:
		return f.move(c)
	case *systemSized:
		return f.sizeSystem(c)
	case *versionRaised:
		return f.raiseVersionPastLost()
	case *nodeChanged:
		return f.changeNode(c)
	case *streamRecovered:
		return f.recoverStream(c)
	case *clusterRecovered:
		return f.recoverCluster(c)
	case *clusterChanged:
		return f.changeCluster(c)
	case *streamRestored:
		return f.restored(e, c)
	case *rightsChanged:
		return f.changeRights(e, c)
	case *streamFilled:
		return f.fill(c)
	case *streamGathered:
		return f.gathered(c)
	case *streamFound:
		return f.found(e, c)
	case *nodeSearched:
		return f.searched(c)
	case *consumerStarted:
		return f.startConsumer(e, c)
	}
	panic(fmt.Sprintf("catalog: change %T without a fold", c))
}

func (f *fold) announce(c *nodeAnnounced) outcome {
	if err := f.now.Refusal(c.Node); err != nil {
		return outcome{err: err}
	}
	f.putNode(c.Node)
	f.raiseVersion()
	return outcome{}
}

// putNode adds n, or replaces the node with the same identity.
func (f *fold) putNode(n Node) {
	put, nodes := stateNode{Node: n}, slices.Clone(f.now.nodes)
	if i := f.now.nodeIndex(n.ID); i >= 0 {
		put.state = nodes[i].state
		nodes = slices.Delete(nodes, i, i+1)
	}
	i, _ := slices.BinarySearchFunc(nodes, n.Name, func(o stateNode, name string) int {
		return strings.Compare(o.Name, name)
	})
	f.now.setNodes(slices.Insert(nodes, i, put))
}

func (f *fold) create(e *replication.Entry, c *streamCreated) outcome {
	if refused := f.now.checkNew("create", c); refused.err != nil {
		return refused
	}
	if err := f.now.checkStart(c.Consumer); err != nil {
		return outcome{err: err}
	}
	if c.Reads != "" { // a name that was lost before the consumer existed is not reserved
		if _, ok := f.meant(c.Consumer.Stream, c.Reads); !ok {
			return outcome{err: invalid("The stream was renamed while the statement ran.", "Repeat the statement.")}
		}
	}
	return f.add(e, c, f.newID(e), replication.Configuration{Number: 1, Members: c.Members})
}

// newID returns the id of the stream that e makes.
func (f *fold) newID(e *replication.Entry) replication.StreamID {
	return f.now.unseen + replication.StreamID(e.ID) + firstStream
}

// add adds a stream with an id and its first configuration.
func (f *fold) add(e *replication.Entry, c *streamCreated, id replication.StreamID, config replication.Configuration) outcome {
	if d, ok := f.now.Find(c.ref()); ok {
		return outcome{desc: d, err: existsError("create", c.ref())}
	}
	for _, m := range c.Members {
		if f.now.nodeIndex(m) < 0 {
			return outcome{err: &engine.Error{Op: "create", Kind: engine.KindInvalid, Name: c.Name,
				Detail: fmt.Sprintf("There is no node with identity %v.", m)}}
		}
	}
	owner := c.owner()
	if _, ok := f.now.rights.ByOID(owner); !ok {
		return outcome{err: &engine.Error{Op: "create", Kind: engine.KindInvalid, Name: c.Name, Detail: "The role was dropped."}}
	}
	d := &Desc{
		ID:        id,
		Name:      c.Name,
		Config:    config,
		Lease:     c.Lease,
		MaxLease:  max(c.MaxLease, 0),
		CreatedAt: time.UnixMicro(e.AppendedAt).UTC(),
		Named:     e.ID,
		Retention: Retention{}.with(c.Retention),
		Pinned:    c.Pinned || f.now.cluster < VersionMembership,
		Regions:   c.Regions,
		Recovery:  Recovery{Replicas: c.Replicas},
		Access:    f.now.rights.NewStream(owner),
		Schema:    c.Schema,
		Shared:    c.Shared,
		Metrics:   c.Metrics,
	}
	if c.Consumer != nil {
		f.addConsumer(d, *c.Consumer)
	}
	f.put(d)
	f.load(d, 1)
	return outcome{desc: *d}
}

func (f *fold) drop(e *replication.Entry, c *streamDropped) outcome {
	d, ok := f.meant(c.ID, c.Named)
	if !ok {
		return outcome{err: &engine.Error{Op: "drop", Kind: engine.KindNoStream, Stream: c.ID}}
	}
	consumers := slices.Collect(f.now.ConsumersOf(d.ID))
	if len(consumers) > 0 && !c.Cascade {
		return outcome{err: errConsumed(d, consumers)}
	}
	f.noteName(e, d, "")
	f.remove(d)
	return outcome{desc: *d, consumers: f.dropConsumers(consumers)}
}

// remove takes d off all lists.
func (f *fold) remove(d *Desc) {
	if d.Consumer != nil {
		f.now.children.Delete(child{d.Consumer.Stream, d.ID})
		for _, name := range d.Consumer.FormerNames {
			f.now.reserved.Delete(formerName{name, d.ID})
		}
	}
	f.now.byID.Delete(d.ID)
	f.now.namespace(d.Ref()).Delete(d.Name)
	f.now.moving.Delete(d.ID)
	f.now.fewer.Delete(d.ID)
	f.now.keyed.Delete(d.ID)
	f.now.filling.Delete(d.ID)
	f.now.gathering.Delete(d.ID)
	f.countOwned(d.Access.Owner, -1)
	f.load(d, -1)
}

func (f *fold) alter(e *replication.Entry, c *streamAltered) outcome {
	old, ok := f.meant(c.ID, c.Named)
	if !ok {
		return outcome{err: &engine.Error{Op: "alter", Kind: engine.KindNoStream, Stream: c.ID}}
	}
	d := *old
	d.Retention = old.Retention.with(c.Retention)
	if c.Lease != 0 {
		d.Lease = c.Lease
	}
	if c.Name != "" && c.Name != old.Name {
		d.rename(e, c.Name)
		if _, taken := f.now.Find(d.Ref()); taken {
			return outcome{err: existsError("alter", d.Ref())}
		}
		if err := f.now.checkReserved("alter", d.Ref(), d.ID); err != nil {
			return outcome{err: err}
		}
	}
	if p := c.Place; p != nil {
		if err := f.follows(old, p.From, p.Members); err != nil {
			return outcome{desc: *old, err: err}
		}
		d = d.asked(p, f.now.cluster)
	}
	if d.Name != old.Name {
		f.noteName(e, old, d.Name)
		f.reserveName(old)
	}
	f.limitLeases(&d, c.MaxLease)
	d.Metrics = c.Metrics.apply(d.Metrics)
	d.hold(c.Hold)
	f.replace(old, &d)
	return outcome{desc: d}
}

// replace replaces the description of a stream.
func (f *fold) replace(old, d *Desc) {
	if d.Name != old.Name {
		f.now.namespace(old.Ref()).Delete(old.Name)
	}
	if d.Config.Number != old.Config.Number { // it has other members
		f.load(old, -1)
		f.load(d, 1)
		d.Handover = f.handOver(old.Handover, old.Config, d.Config)
	}
	f.put(d)
}

// meant finds the stream that a statement refers to. The stream must still have the name
// by which the statement found it.
func (f *fold) meant(id replication.StreamID, named string) (*Desc, bool) {
	d, ok := f.now.byID.Get(id)
	return d, ok && (named == "" || named == d.Name)
}

// put replaces the description of a stream that has kept its name.
func (f *fold) put(d *Desc) {
	f.keepLeases(d)
	d.Restoring = d.Restoring && d.mayStayAlone()
	f.now.namespace(d.Ref()).Set(d.Name, d)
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
	list(f.now.fewer, d, d.Config.Old == nil && (d.Recovery.Replicas > 0 || d.Request.Reverted))
	_, keyed := d.Schema.KeyIndex()
	list(f.now.keyed, d, keyed)
	list(f.now.filling, d, d.Handover.Open || d.Gathers())
	list(f.now.gathering, d, d.Gathers())
}

// list puts d on a list of streams, or takes it off.
func list(streams *btree.Map[replication.StreamID, *Desc], d *Desc, on bool) {
	if on {
		streams.Set(d.ID, d)
	} else {
		streams.Delete(d.ID)
	}
}

// load counts the replicas of d on their nodes: by is 1, or -1 if they leave.
func (f *fold) load(d *Desc, by int) {
	for _, m := range d.Config.Nodes() {
		f.now.streams.Set(m, f.now.StreamsOn(m)+by)
		if p := (placed{m, d.ID}); by > 0 {
			f.now.placed.Set(p)
		} else {
			f.now.placed.Delete(p)
		}
	}
}

func existsError(op string, r Ref) *engine.Error { return r.errorOf(op, engine.KindExists) }

// seenMax is how many requests are remembered. A retry is recognized as long as fewer
// other changes lie between it and the first try. That is many more than can be under way
// at a time.
const seenMax = 8192

// seenRequests holds the most recent requests.
type seenRequests struct {
	list []requestID // the oldest first; elements are never overwritten, so copies can share them
	set  map[requestID]struct{}
}

// add records r. It returns false if r was recorded before.
func (s *seenRequests) add(r requestID) bool {
	if _, ok := s.set[r]; ok {
		return false
	}
	if s.set == nil {
		s.set = make(map[requestID]struct{})
	}
	s.set[r] = struct{}{}
	if s.list = append(s.list, r); len(s.list) > seenMax {
		delete(s.set, s.list[0])
		s.list = s.list[1:]
	}
	return true
}

// inOrder lists the recorded requests, the oldest first.
func (s *seenRequests) inOrder() []requestID {
	return slices.Clip(s.list)
}
