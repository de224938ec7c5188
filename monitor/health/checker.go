// Package health says whether a cluster is well, why not, and what to do next: it is behind walle.health and walle
// status.
//
// Each node describes itself (report.go). The node that is asked collects these reports (survey.go), compares the
// replicas of each stream (copies.go), and puts the result into words (findings.go). It needs no majority and no fresh
// catalog, and waits about a second at most, so it works best when the cluster works worst. Some problems, such as lost
// consumers, take longer to find. Each node looks for those in the background (watch.go), and adds them to its report.
// Work that does not advance is a finding whatever its cause (progress.go). A node that is overloaded (load.go) may
// answer late, and does not count as hung (late.go). A node that is about to stop says so (departure.go).
//
// A finding is one row of walle.health, and the worst finding is the verdict. A note is a finding that leaves the
// verdict at "well". A survey is one round of reports from all nodes. A chore is a problem that waits for a
// person, such as a lost consumer. A look is one pass of a background check.
//
// Start at Checker.Check.
//
// To test it: go test ./monitor/health
package health

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/control/quota"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/fileid"
	"github.com/walle-log/walle/replication"
)

// Config is what a Checker needs of its node.
type Config struct {
	Catalog *catalog.Catalog
	Engine  *engine.Engine
	Archive *archive.Findings
	Queues  Queues        // may be nil
	Quotas  *quota.Keeper // may be nil
	Load    Load
	Peers   catalog.Peers
	Node    string                        // this node's name
	Alive   func(replication.NodeID) bool // whether a node is this one, or connected to it

	Certificates  *certs.Directory // nil without TLS
	Sessions      func() int64
	SessionsLimit int64
	FoundsAlone   bool // with an empty data directory, the node's flags would make it found a cluster without asking any other
	TestNode      bool // the node runs with --for-tests, although other machines can reach it

	AcceptsInsecure  bool
	AdmitsLocalWalle bool
	Unwritable       func() []replication.StreamID // the streams whose index files cannot be written
}

// Queues reports how long the workers of a node have waited for entries that are due. dispatch.Service implements it.
type Queues interface {
	Watch(context.Context)
	Idle() map[replication.StreamID]time.Duration
}

// Checker examines the cluster from one node. Any goroutine may call it. It has no goroutines between calls.
//
// For example, a query of walle.health calls Check, which asks every node for a report at the same time. If n3
// does not answer, Check still returns within about a second, with one finding that names n3 and the streams whose
// replicas are out of reach. Check does not use a leader or a majority, because it is needed most when there is
// none.
type Checker struct {
	Expiries  Expiries
	Departure Departure

	cfg     Config
	started time.Time
	kernel  string
	moves   moveWatch
	load    loadWatch
	late    lateNodes

	chores   atomic.Pointer[chores]   // the result of Watch
	expiring atomic.Pointer[[]Expiry] // also set by Watch
	services atomic.Pointer[services] // also set by Watch
	polled   atomic.Pointer[survey]   // the result of Poll
	// The last survey that found all replicas complete, without its lists of replicas.
	complete atomic.Pointer[survey]
}

// NewChecker returns the checker of a node that has just started.
func NewChecker(cfg Config) *Checker {
	return &Checker{cfg: cfg, started: time.Now(), kernel: fileid.Boot(), load: loadWatch{Load: cfg.Load},
		Expiries: Expiries{engine: cfg.Engine, heads: make(map[replication.StreamID]head)},
		late:     lateNodes{missed: make(chan replication.NodeID, 64)}}
}

// Viewer says what the findings may reveal. The verdict is the same for all viewers.
type Viewer struct {
	Sees func(*state.Desc) bool // whether a stream may be named and counted
	// Whether the findings may show sizes, numbers of sessions, and the roles of sessions.
	Monitors bool
}

// Check asks all nodes, and returns at least one finding, the worst first.
func (c *Checker) Check(ctx context.Context, viewer Viewer) []Finding {
	s, copies := c.recheck(ctx), census{}
	if s == nil {
		s = c.surveyReplicas(ctx, request{Replicas: true})
		if copies = s.census(viewer); copies.incomplete == 0 && ctx.Err() == nil {
			c.complete.Store(s.withoutReplicas())
		}
	}
	return diagnose(s, copies, viewer)
}

const (
	// Comparing the replicas takes time in proportion to their number. So in a cluster with at least manyStreams
	// streams, the result that all replicas are complete is reused for a while. That time is reusePerStream for
	// each stream, or 10 s for 100,000 streams.
	manyStreams    = 5000
	reusePerStream = 100 * time.Microsecond
)

// recheck is a shortcut for large clusters. If all replicas were complete a moment ago, and nothing has happened since
// that could make a replica fall behind, recheck returns a survey that does not list replicas. Otherwise it returns
// nil.
func (c *Checker) recheck(ctx context.Context) *survey {
	last, snapshot := c.complete.Load(), c.cfg.Catalog.Snapshot()
	if last == nil || snapshot.Len() < manyStreams || snapshot.Edition() != last.snapshot.Edition() ||
		time.Since(last.at) > time.Duration(snapshot.Len())*reusePerStream {
		return nil
	}
	if polled := c.polled.Load(); polled == nil || !polled.calmSince(last) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, recheckTimeout)
	defer cancel()
	if s := c.survey(ctx, snapshot, request{Chores: true}); s.calmSince(last) {
		return s
	}
	return nil
}

// Poll asks all nodes about their disks, for Gauges. It returns false if there is a reason to ask again soon.
func (c *Checker) Poll(ctx context.Context) bool {
	s := c.survey(ctx, c.cfg.Catalog.Snapshot(), request{})
	c.polled.Store(s)
	return s.calmSince(s) && c.cfg.Engine.Status.SyncTimes().Last < slowSync
}

// Gauges counts streams and replicas by their state. The catalog counts as a stream.
type Gauges struct {
	Unavailable, Underreplicated int // counted over all streams of the cluster

	// These count the replicas that this node has or should have, and its copies that are set aside.
	Complete, Incomplete, Damaged, Absent, Aside int
	MissingEntries                               uint64

	// Chores counts, for each problem that waits for a person, the streams or consumers that this node has found. For
	// ServiceLeaderless, the count covers the whole cluster.
	Chores map[Problem]int
	// Archive is like Chores, but for the problems of the archive. A problem that concerns no particular stream counts
	// as 1.
	Archive map[Problem]int
	// Stalled has, for each kind of work, the longest time for which stalled work has not advanced on this node.
	Stalled map[Problem]time.Duration
	// Members is the view of the members from which these counts were computed.
	Members Members
}

// Gauges computes the gauges without asking any other node. It uses this node's replicas and connections, and the
// result of the last Poll. The replicas of other nodes count as complete.
func (c *Checker) Gauges() (g Gauges) {
	s := newSurvey(c.cfg.Catalog.Snapshot())
	polled := c.polled.Load()
	var self *nodeState
	for _, n := range s.nodes {
		switch {
		case n.Name == c.cfg.Node:
			self, n.report, n.replicas = n, c.describe(), c.holdings(c.cfg.Engine.Replicas.Stored())
		case !c.cfg.Alive(n.ID):
			n.absence = NodeDown
		case polled != nil && polled.byID[n.ID] != nil:
			n.report = polled.byID[n.ID].report
		}
	}
	blind := Viewer{Sees: func(*state.Desc) bool { return false }}
	copies := s.census(blind)
	g.Members = Members{s, c}
	g.Unavailable, g.Underreplicated = copies.unavailable.all, copies.incomplete
	if copies.catalogDown {
		g.Unavailable++
	}
	if self != nil {
		c.countReplicas(&g, s.snapshot, self)
		g.Stalled = make(map[Problem]time.Duration)
		for _, kind := range workKinds {
			_, g.Stalled[kind.problem] = s.stalled(kind, blind, self)
		}
	}
	g.Archive = reportArchive(c.cfg.Archive.List(), s.at).counts(s.snapshot.Archive())
	g.Chores = make(map[Problem]int)
	for _, p := range choreProblems {
		g.Chores[p] = len(c.lastChores()[p])
	}
	g.Chores[ServiceLeaderless] = len(s.leaderless())
	return g
}

func (c *Checker) countReplicas(g *Gauges, snapshot *state.Snapshot, self *nodeState) {
	for d := range logs(snapshot) {
		h, hosted := self.replicas[d.ID]
		switch g.MissingEntries += h.Missing; {
		case !d.Config.Has(self.ID):
		case !hosted:
			g.Absent++
		case h.Damaged:
			g.Damaged++
		case h.Missing > 0:
			g.Incomplete++
		default:
			g.Complete++
		}
	}
	for _, id := range c.cfg.Engine.Replicas.Stored() {
		g.Aside += c.cfg.Engine.Replicas.CopiesAside(id)
	}
}
