package state

import (
	"slices"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// Backfill is the last phase of a change of members, or of a recovery. In this phase, the new members fetch the older
// entries that they lack. The old members stop voting as soon as one new member has a full copy, because a
// configuration that includes a dead old member tolerates no further failure. But the old copies are still needed until
// every member holds every entry, and has verified them (scrub.Verifier.MembersVerified).
//
// The catalog only records where to look for entries, and what operators may rely on. A closed Backfill does not make
// a node delete its copy: the node first asks the members itself (engine.DeleteCopied).
type Backfill struct {
	Open bool // not all members have been seen to be complete yet
	// Guessed says that Sources lists all other nodes, because the change is from before Version6. Most such changes
	// ended long ago, so the members need not verify their entries.
	Guessed bool
	api.Sources
}

// lists reports whether the members may fetch entries from a copy on a node.
func (h Backfill) lists(n replication.NodeID) bool {
	return slices.Contains(h.Former, n) || slices.Contains(h.Lost, n)
}

// nextBackfill returns the Backfill that replaces h when the configuration changes from old to next.
func (f *Fold) nextBackfill(h Backfill, old, next replication.Configuration) Backfill {
	if f.now.cluster < Version6 {
		return Backfill{}
	}
	return Backfill{Open: true, Sources: api.Sources{
		Former: Except(slices.Concat(h.Former, old.Nodes()), next.Nodes()),
		Lost:   Except(h.Lost, next.Nodes()),
	}}
}

// guessBackfills opens the Backfill of each stream whose members have ever changed. Before Version6 the catalog
// did not record the end of a change, so new members may still be copying, and any other node may have the entries
// that they lack.
func (f *Fold) guessBackfills() {
	nodes := f.now.Remaining()
	guess := func(d Desc) Backfill {
		others := Except(nodes, d.Config.Nodes())
		former := slices.DeleteFunc(slices.Clone(others), d.Recovery.Voids)
		return Backfill{Open: true, Guessed: true, Sources: api.Sources{
			Former: Except(former, nil),
			Lost:   Except(others, former),
		}}
	}
	if f.now.system.Number > 1 {
		f.now.backfill = guess(f.now.SystemDesc())
	}
	for _, old := range f.now.byID.Values() {
		if d := *old; d.Config.Number > 1 {
			d.Backfill = guess(d)
			f.put(&d)
		}
	}
}

// Except returns the nodes of the first list that are not in the second, sorted and without duplicates. It returns nil
// if there are none.
func Except(nodes, others []replication.NodeID) (rest []replication.NodeID) {
	for _, n := range nodes {
		if !slices.Contains(others, n) {
			rest = append(rest, n)
		}
	}
	slices.Sort(rest)
	return slices.Compact(rest)
}

// StreamBackfilled closes the Backfill of a stream: all members of configuration From were seen to be complete. It
// has no effect in another configuration.
type StreamBackfilled struct {
	ID   replication.StreamID
	From replication.ConfigNumber
}

func (f *Fold) closeBackfill(c *StreamBackfilled) Outcome {
	d, ok := f.now.Describe(c.ID)
	switch {
	case !ok:
		return Outcome{Err: &api.Error{Op: "alter", Kind: api.KindNoStream, Stream: c.ID}}
	case d.Config.Number != c.From || d.IsRecovering():
		return Outcome{Desc: d, Err: ErrMovedOn}
	}
	d.Backfill = Backfill{}
	if d.ID == replication.SystemStream {
		f.now.backfill = d.Backfill
	} else {
		f.put(&d)
	}
	return Outcome{Desc: d}
}

// Backfilling lists the streams that already have their new members, but still have an open Backfill or wait for a
// recovery. The system stream may be among them.
func (s *Snapshot) Backfilling() (list []Desc) {
	if s.backfill.Open && s.system.Old == nil {
		list = append(list, s.SystemDesc())
	}
	s.backfilling.Scan(func(_ replication.StreamID, d *Desc) bool {
		if d.Config.Old == nil {
			list = append(list, *d)
		}
		return true
	})
	return list
}

// StillNeeded lists the streams that may need a node's copy although the node is not their member. The node may have
// left the stream, or a recovery may have gone on without it and left gaps, or a recovery may be waiting for it.
func (s *Snapshot) StillNeeded(id replication.NodeID) (list []Desc) {
	if s.backfill.lists(id) {
		list = append(list, s.SystemDesc())
	}
	s.backfilling.Scan(func(_ replication.StreamID, d *Desc) bool {
		if d.Backfill.lists(id) || slices.Contains(d.Recovering.Nodes, id) && !d.Config.Has(id) {
			list = append(list, *d)
		}
		return true
	})
	return list
}

// Awaiting names the streams whose recovery waits for a node.
func (s *Snapshot) Awaiting(id replication.NodeID) (names []string) {
	for _, d := range s.recovering.Values() {
		if slices.Contains(d.Recovering.Nodes, id) {
			names = append(names, d.Label())
		}
	}
	if names == nil && slices.Contains(s.unsearched, id) {
		return []string{"streams that the recovered catalog does not know"}
	}
	return names
}

// Drained reports whether a node is being drained, and no longer holds anything that the cluster needs.
func (s *Snapshot) Drained(id replication.NodeID) bool {
	return s.StateOf(id) == NodeDraining && s.Replicas(id) == 0 && len(s.StillNeeded(id)) == 0
}

// Sources returns the nodes, other than its members, that may have a copy of d. Dropped nodes are left out.
func (s *Snapshot) Sources(d Desc) api.Sources {
	return api.Sources{Former: Except(d.Backfill.Former, s.dropped), Lost: Except(d.Backfill.Lost, s.dropped)}
}
