package health

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/quota"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/grpcnet"
)

const (
	// askTimeout is how long a node may take to report. The node may need 400 ms of that time for a sync.
	askTimeout = 750 * time.Millisecond
	// askPerStream is added to askTimeout for each stream, to give a node time to list its replicas. For 100,000
	// streams, it adds a quarter of a second.
	askPerStream = 2500 * time.Nanosecond
	// awaitTimeout allows for awaitTime plus one round trip.
	awaitTimeout = 350 * time.Millisecond
	// recheckTimeout is short, because a full survey follows if a node is late.
	recheckTimeout = 250 * time.Millisecond
)

// survey is what the nodes have said at one time.
type survey struct {
	at       time.Time
	pace     replication.Pace // as measured by this node
	snapshot *state.Snapshot  // at the start
	latest   *state.Snapshot  // at the end
	nodes    []*nodeState     // by name, without those that were dropped
	byID     map[replication.NodeID]*nodeState
	// commits has each stream's highest commit in the first round of reports.
	commits map[replication.StreamID]replication.EntryID
	reached map[rights.OID]quota.Excess // the exceeded quotas, as measured by this node
	// timeOfDay is the time of the survey by the cluster's clock. It differs from the field at if this machine's clock
	// is wrong.
	timeOfDay time.Time
}

// nodeState is what is known of one node.
type nodeState struct {
	state.Node
	absence  Problem // NodeDown, NodeHung, NodeStarting or LinkDown if it has given no report
	failure  error   // the error of the call, if the node has given no report
	late     bool    // it is overloaded and has not answered in time, so report is an earlier one
	report   report
	replicas holdings // nil if the node was not asked for its replicas, which then count as complete
}

func newSurvey(snapshot *state.Snapshot) *survey {
	s := &survey{at: time.Now(), snapshot: snapshot, latest: snapshot, byID: make(map[replication.NodeID]*nodeState)}
	for _, n := range snapshot.Nodes() {
		if snapshot.StateOf(n.ID) != state.NodeDropped {
			s.byID[n.ID] = &nodeState{Node: n}
			s.nodes = append(s.nodes, s.byID[n.ID])
		}
	}
	return s
}

// survey asks all nodes at the same time.
func (c *Checker) survey(ctx context.Context, snapshot *state.Snapshot, req request) *survey {
	pace := c.cfg.Engine.Patience.Pace()
	ctx, cancel := context.WithTimeout(ctx, askTimeout+pace.Trips(2)+time.Duration(snapshot.Len())*askPerStream)
	defer cancel()
	s := newSurvey(snapshot)
	s.pace, s.timeOfDay = pace, c.cfg.Engine.TimeOfDay(s.at)
	if c.cfg.Quotas != nil {
		s.reached = c.cfg.Quotas.Reached()
	}
	var asking sync.WaitGroup
	for _, n := range s.nodes {
		asking.Go(func() {
			var err error
			n.report, err = c.ask(ctx, n, req)
			n.absence, n.failure = c.absenceOf(ctx, n, err), err
			if err == nil {
				c.late.note(n.ID, n.report)
			} else if n.absence == NodeHung {
				n.report, n.late = c.late.maybeStandIn(n.ID)
			}
			if n.late {
				n.absence = ""
			} else if req.Replicas && n.absence == "" {
				n.replicas, n.report.Replicas = n.report.Replicas, nil
				if n.replicas == nil {
					n.replicas = holdings{}
				}
			}
		})
	}
	asking.Wait()
	return s
}

func (c *Checker) ask(ctx context.Context, n *nodeState, req request) (report, error) {
	if n.Name == c.cfg.Node {
		return c.answer(ctx, req), nil
	}
	return healthCall.Call(ctx, c.cfg.Peers, n.ID, req)
}

// absenceOf says why a node has given no report. It is called right after the request for the report has failed.
func (c *Checker) absenceOf(ctx context.Context, n *nodeState, err error) Problem {
	switch {
	case n.report.Opening:
		return NodeStarting
	case err == nil:
		return ""
	case errors.Is(err, grpcnet.ErrAbsent):
		return NodeDown
	case ctx.Err() == nil && c.cfg.Alive(n.ID):
		return LinkDown
	}
	return NodeHung
}

// surveyReplicas runs a survey that also finds out which replicas are behind. The nodes answer at different moments, so
// the replicas of a busy stream always seem to differ. A replica that seems to be behind therefore gets a moment to
// reach the commit that the other replicas have reported.
func (c *Checker) surveyReplicas(ctx context.Context, req request) *survey {
	s := c.survey(ctx, c.cfg.Catalog.Snapshot(), req)
	behind := s.compare()
	ctx, cancel := context.WithTimeout(ctx, awaitTimeout+s.pace.Trips(2))
	defer cancel()
	var asking sync.WaitGroup
	for n, want := range behind {
		asking.Go(func() {
			if r, err := c.ask(ctx, n, request{Await: want}); err == nil {
				maps.Copy(n.replicas, r.Replicas)
			}
		})
	}
	asking.Wait()
	s.latest = c.cfg.Catalog.Snapshot()
	return s
}

// compare sets s.commits. It returns the replicas that have not reached those commits, each with the commit that it has
// to reach.
func (s *survey) compare() map[*nodeState]holdings {
	s.commits = make(map[replication.StreamID]replication.EntryID, s.snapshot.Len())
	behind := make(map[*nodeState]holdings)
	for d := range logs(s.snapshot) {
		var commit replication.EntryID
		members := d.Config.Nodes()
		for _, id := range members {
			if n := s.byID[id]; n != nil {
				commit = max(commit, n.replicas[d.ID].Commit)
			}
		}
		s.commits[d.ID] = commit
		for _, id := range members {
			n := s.byID[id]
			if n == nil || n.late || n.fault() != "" && n.fault() != DiskSlow {
				continue
			}
			if h, ok := n.replicas[d.ID]; !ok || h.Commit < commit && !h.Damaged {
				if behind[n] == nil {
					behind[n] = make(holdings)
				}
				behind[n][d.ID] = status.Holding{Commit: commit}
			}
		}
	}
	return behind
}

// fault returns the problem that keeps a node from taking entries as fast as the others, or "".
func (n *nodeState) fault() Problem { return cmp.Or(n.absence, n.report.disk()) }

// calmSince reports whether all nodes are free of faults, connected, and have not restarted since an earlier survey.
func (s *survey) calmSince(earlier *survey) bool {
	return !slices.ContainsFunc(s.nodes, func(n *nodeState) bool {
		before := earlier.byID[n.ID]
		return n.fault() != "" || n.late || slices.ContainsFunc(n.report.Unconnected, s.has) ||
			before == nil || !before.report.Started.Equal(n.report.Started)
	})
}

func (s *survey) has(n replication.NodeID) bool { return s.byID[n] != nil }

// withoutReplicas drops the lists of replicas, which take most of the survey's memory, and returns the survey.
func (s *survey) withoutReplicas() *survey {
	s.commits = nil
	for _, n := range s.nodes {
		n.replicas = nil
	}
	return s
}
