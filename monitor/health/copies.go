package health

import (
	"cmp"
	"iter"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// logs yields everything that has replicas: the catalog, the streams and the consumers. Consumers count as streams
// here.
func logs(snapshot *state.Snapshot) iter.Seq[state.Desc] {
	return func(yield func(state.Desc) bool) {
		if yield(snapshot.DescribeAny(replication.SystemStream)) {
			snapshot.Logs()(yield)
		}
	}
}

// census says which streams are unavailable or lack replicas, and why. The zero census has found nothing.
type census struct {
	catalogDown bool
	unavailable group // streams that cannot take appends
	recovering  group // the unavailable streams that wait for the end of a recovery
	givenUp     group // the unavailable streams whose majority was on nodes that have left the cluster
	incomplete  int   // streams with fewer complete copies than they should have

	// The following fields group the incomplete streams by the reason why they are incomplete.
	lacking  map[replication.NodeID]*group // by the member whose replica is behind, or unknown
	damaged  map[replication.NodeID]*group
	lost     group // all members lack the same entries
	unplaced group // too few members are left
	growing  group // no member was lost, but the stream should have more
}

// group is a set of streams, limited to what a viewer is allowed to know about them.
type group struct {
	all     int
	catalog bool
	visible int
	first   replication.StreamID // the first visible stream
	names   []string             // the quoted names of the first few visible streams
	entries uint64               // how many entries the visible streams lack
}

const namedStreams = 3

func (g *group) add(d *state.Desc, missing uint64, viewer Viewer) {
	switch g.all++; {
	case d.ID == replication.SystemStream:
		g.catalog = true
	case viewer.Sees(d):
		g.visible++
		g.first = cmp.Or(g.first, d.ID)
		g.entries += missing
		if len(g.names) < namedStreams {
			g.names = append(g.names, nameOf(d))
		}
	}
}

func nameOf(d *state.Desc) string {
	if d.Consumer != nil {
		return "consumer " + quote.Delimited(d.Name)
	}
	return quote.Delimited(d.Name)
}

func groupOf(groups map[replication.NodeID]*group, n replication.NodeID) *group {
	if groups[n] == nil {
		groups[n] = new(group)
	}
	return groups[n]
}

func (s *survey) census(viewer Viewer) census {
	c := census{lacking: make(map[replication.NodeID]*group), damaged: make(map[replication.NodeID]*group)}
	var d state.Desc // one variable for all iterations, because passing it to Viewer.Sees moves it to the heap
	for d = range logs(s.snapshot) {
		available := s.available(&d)
		complete := s.completeCopies(&d) >= s.snapshot.Factor(d)
		if (!available || !complete) && s.dropped(&d) {
			continue
		}
		switch {
		case d.ID == replication.SystemStream:
			c.catalogDown = !available
		case d.IsRecovering():
			c.recovering.add(&d, 0, viewer)
			c.unavailable.add(&d, 0, viewer)
		case !d.Config.Majority(func(n replication.NodeID) bool { return s.byID[n] != nil }):
			c.givenUp.add(&d, 0, viewer)
			c.unavailable.add(&d, 0, viewer)
		case !available:
			c.unavailable.add(&d, 0, viewer)
		}
		if !complete {
			c.incomplete++
			s.explain(&c, &d, viewer)
		}
	}
	return c
}

// dropped reports whether a stream was dropped during the survey, which is why its replicas are gone.
func (s *survey) dropped(d *state.Desc) bool {
	_, exists := s.latest.StreamByID(d.ID)
	return !exists && d.ID != replication.SystemStream
}

// available reports whether a majority of d's replicas can acknowledge an append.
func (s *survey) available(d *state.Desc) bool {
	return d.Config.Majority(func(n replication.NodeID) bool { return s.accepts(n, d.ID) })
}

// accepts reports whether the replica of a stream on a node can acknowledge an append.
func (s *survey) accepts(id replication.NodeID, stream replication.StreamID) bool {
	n := s.byID[id]
	if n == nil || n.absence != "" || n.report.disk() == DiskHung {
		return false
	}
	if room := n.report.Space.Room; room == node.RoomNone || room == node.RoomLow && stream != replication.SystemStream {
		return false
	}
	h, hosted := n.replicas[stream]
	return n.replicas == nil || hosted && !h.Damaged
}

// missing returns how many committed entries a replica is known to lack, and whether the replica has all entries.
func (s *survey) missing(id replication.NodeID, stream replication.StreamID) (entries uint64, complete bool) {
	n := s.byID[id]
	if n == nil || n.absence != "" {
		return 0, false
	}
	if n.replicas == nil {
		return 0, true
	}
	h, hosted := n.replicas[stream]
	if !hosted || h.Damaged {
		return 0, false
	}
	entries = h.Missing + uint64(max(s.commits[stream], h.Commit)-h.Commit)
	return entries, entries == 0
}

func (s *survey) completeCopies(d *state.Desc) (copies int) {
	for _, n := range d.Config.Nodes() {
		if _, complete := s.missing(n, d.ID); complete {
			copies++
		}
	}
	return copies
}

// explain adds a stream that lacks copies to one group of the census for each reason that applies.
func (s *survey) explain(c *census, d *state.Desc, viewer Viewer) {
	if _, lost := s.lostEntries(d); lost { // such a stream gets no new members either
		c.lost.add(d, 0, viewer)
		return
	}
	members := 0
	for _, id := range d.Config.Nodes() {
		n := s.byID[id]
		if n == nil {
			continue
		}
		members++
		if entries, complete := s.missing(id, d.ID); n.replicas[d.ID].Damaged {
			groupOf(c.damaged, id).add(d, 0, viewer)
		} else if !complete {
			groupOf(c.lacking, id).add(d, entries, viewer)
		}
	}
	recovered := d.Recovery.Survivors != nil && members < d.Recovery.TargetReplicas
	switch {
	case members >= s.snapshot.Factor(*d):
	case members < len(d.Config.Nodes()) || recovered:
		c.unplaced.add(d, 0, viewer)
	default:
		c.growing.add(d, 0, viewer)
	}
}
