package catalog

import (
	"slices"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// Handover is the rest of a change of members, or of a recovery. The new members decide alone as soon as one
// full copy is among them, because a configuration with a dead old member has no spare. But the other copies are
// needed until every member holds every entry, and the members have verified them (scrub.Verifier.MembersVerified).
//
// The catalog only records where to look for entries, and what operators may rely on. A node does not delete its copy
// because of it, but after it has asked the members itself (engine.DeleteCopied).
type Handover struct {
	Open bool // it has not been seen yet that all members are complete
	// Guessed says that Sources lists all other nodes, because the change is from before VersionCopies. Most such changes
	// ended long ago, so the members need not verify their entries.
	Guessed bool
	engine.Sources
}

// lists reports whether the members may fetch entries from a copy on a node.
func (h Handover) lists(n replication.NodeID) bool {
	return slices.Contains(h.Former, n) || slices.Contains(h.Lost, n)
}

// handOver returns h when configuration next follows old.
func (f *fold) handOver(h Handover, old, next replication.Configuration) Handover {
	if f.now.cluster < VersionCopies {
		return Handover{}
	}
	return Handover{Open: true, Sources: engine.Sources{
		Former: except(slices.Concat(h.Former, old.Nodes()), next.Nodes()),
		Lost:   except(h.Lost, next.Nodes()),
	}}
}

// guessHandovers opens the Handover of each stream whose members have ever changed. Before VersionCopies the catalog
// did not record the end of a change, so new members may still be copying, and any other node may have the entries
// that they lack.
func (f *fold) guessHandovers() {
	nodes := f.now.Remaining()
	guess := func(d Desc) Handover {
		others := except(nodes, d.Config.Nodes())
		former := slices.DeleteFunc(slices.Clone(others), d.Recovery.voids)
		return Handover{Open: true, Guessed: true, Sources: engine.Sources{
			Former: except(former, nil),
			Lost:   except(others, former),
		}}
	}
	if f.now.system.Number > 1 {
		f.now.handover = guess(f.now.systemDesc())
	}
	for _, old := range f.now.byID.Values() {
		if d := *old; d.Config.Number > 1 {
			d.Handover = guess(d)
			f.put(&d)
		}
	}
}

// except returns the nodes that are not among others, sorted and without duplicates; nil if there are none.
func except(nodes, others []replication.NodeID) (rest []replication.NodeID) {
	for _, n := range nodes {
		if !slices.Contains(others, n) {
			rest = append(rest, n)
		}
	}
	slices.Sort(rest)
	return slices.Compact(rest)
}

// streamFilled closes the Handover of a stream: all members of configuration From were seen to be complete. It
// has no effect in another configuration.
type streamFilled struct {
	ID   replication.StreamID
	From replication.ConfigNumber
}

func (c *streamFilled) encode(e *encoder) {
	e.uvarint(uint64(c.ID))
	e.uvarint(uint64(c.From))
}

func (c *streamFilled) decode(d *decoder) {
	c.ID = replication.StreamID(d.uvarint())
	c.From = replication.ConfigNumber(d.uvarint())
}

func (e *encoder) handover(h Handover) {
	e.bool(h.Open)
	e.bool(h.Guessed)
	e.members(h.Former)
	e.members(h.Lost)
}

func (d *decoder) handover() Handover {
	open, guessed := d.byte() == 1, d.byte() == 1
	return Handover{Open: open, Guessed: guessed, Sources: engine.Sources{Former: d.members(), Lost: d.members()}}
}

func (f *fold) fill(c *streamFilled) outcome {
	d, ok := f.now.described(c.ID)
	switch {
	case !ok:
		return outcome{err: &engine.Error{Op: "alter", Kind: engine.KindNoStream, Stream: c.ID}}
	case d.Config.Number != c.From || d.Gathers():
		return outcome{desc: d, err: errMovedOn}
	}
	d.Handover = Handover{}
	if d.ID == replication.SystemStream {
		f.now.handover = d.Handover
	} else {
		f.put(&d)
	}
	return outcome{desc: d}
}

// Filling lists the streams that have their new members, and whose Handover is open or which wait for a recovery. The
// system stream may be among them.
func (s *Snapshot) Filling() (list []Desc) {
	if s.handover.Open && s.system.Old == nil {
		list = append(list, s.systemDesc())
	}
	s.filling.Scan(func(_ replication.StreamID, d *Desc) bool {
		if d.Config.Old == nil {
			list = append(list, *d)
		}
		return true
	})
	return list
}

// Lent lists the streams that may need the copy of a node that is not their member: it has left them, a recovery has
// gone on without it and may leave gaps, or their recovery waits for it.
func (s *Snapshot) Lent(id replication.NodeID) (list []Desc) {
	if s.handover.lists(id) {
		list = append(list, s.systemDesc())
	}
	s.filling.Scan(func(_ replication.StreamID, d *Desc) bool {
		if d.Handover.lists(id) || slices.Contains(d.Gathering.Nodes, id) && !d.Config.Has(id) {
			list = append(list, *d)
		}
		return true
	})
	return list
}

// Awaiting names the streams whose recovery waits for a node.
func (s *Snapshot) Awaiting(id replication.NodeID) (names []string) {
	for _, d := range s.gathering.Values() {
		if slices.Contains(d.Gathering.Nodes, id) {
			names = append(names, d.Label())
		}
	}
	if names == nil && slices.Contains(s.unsearched, id) {
		return []string{"streams that the recovered catalog does not know"}
	}
	return names
}

// Drained reports whether a node that is being drained has nothing any more that the cluster needs.
func (s *Snapshot) Drained(id replication.NodeID) bool {
	return s.StateOf(id) == NodeDraining && s.Replicas(id) == 0 && len(s.Lent(id)) == 0
}

// Sources returns the nodes that may have a copy of d beside its members, without those that were dropped.
func (s *Snapshot) Sources(d Desc) engine.Sources {
	return engine.Sources{Former: except(d.Handover.Former, s.dropped), Lost: except(d.Handover.Lost, s.dropped)}
}
