package sequencer

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// No node is told where a stream's sequencer is. A sender opens a pipe to a member, which tries to claim the stream.
// If the claim succeeds, that member is the sequencer. Otherwise the claim's error names the sequencer's node.

// run opens one pipe after the other, as long as requests wait for one.
func (d *sender) run() {
	s := d.service
	defer s.running.Done()
	delay := backoff.Delay{Min: time.Millisecond, Max: 50 * time.Millisecond}
	for r := newRoute(s); !d.retire(); {
		if desc, ok := s.cfg.Catalog.Snapshot().StreamByID(d.stream); ok {
			p := d.serve(desc, r.next(desc))
			r.note(p)
			if p.answered {
				delay.Reset()
			}
		} else {
			r.why = refusal(engine.KindNoStream, "")
		}
		switch {
		case r.why.Kind == engine.KindNoStream:
			d.refuseRenamed()
		case lasting(r.why):
			d.giveUp(r.why)
		}
		backoff.Sleep(s.closing, delay.Next()+r.turn(d.stream))
	}
}

// route is what a sender has learned from its pipes so far.
type route struct {
	service *Service
	last    replication.NodeID // the node of the last pipe
	why     *engine.Error      // why the last pipe has ended
	broken  int                // how many consecutive pipes have broken

	misses map[replication.NodeID]int // for each node, how many pipes to it have broken before they were ready
	// failures counts, for each node, the pipes to that node that have ended since the last answer. A pipe does not
	// count if its error has named another node as the holder of the claim.
	failures map[replication.NodeID]int
}

func newRoute(s *Service) *route {
	return &route{
		service: s, why: new(engine.Error),
		misses: make(map[replication.NodeID]int), failures: make(map[replication.NodeID]int),
	}
}

// attempt is a pipe to try.
type attempt struct {
	node    replication.NodeID // the node of the sequencer
	hop     replication.NodeID // the node to dial; it differs from node for a detour
	timeout time.Duration      // how long a pipe to another node may take to become ready
}

func (r *route) note(p *pipe) {
	r.last, r.why = p.node, p.why
	if p.answered {
		clear(r.failures)
	}
	if p.why.Kind != engine.KindHeld {
		r.failures[p.node]++
	}
	if p.why.Err == errLinkIsBack {
		delete(r.misses, p.node)
	}
	if !p.broken {
		r.broken = 0
		return
	}
	r.broken++
	select {
	case <-p.opened:
	default:
		r.misses[p.node]++
	}
}

// claimTurn is how long a member delays its claim for each member that precedes it in the configuration.
const claimTurn = 20 * time.Millisecond

// turn returns how long this node waits before it claims the stream, so that earlier members go first. When a
// sequencer dies, all nodes notice at the same time, and claims that collide take ten times as long.
func (r *route) turn(stream replication.StreamID) time.Duration {
	if r.broken == 0 {
		return 0
	}
	desc, _ := r.service.cfg.Catalog.Snapshot().StreamByID(stream)
	return claimTurn * time.Duration(max(0, slices.Index(desc.Config.Members, r.service.cfg.Self)))
}

// next returns the pipe to try next.
func (r *route) next(desc state.Desc) attempt {
	cfg, lease := &r.service.cfg, desc.ClaimLease()
	switch held := r.why.Kind == engine.KindHeld || r.why.Kind == engine.KindFenced; {
	case held && r.why.Node != 0 && r.why.Node != r.last:
		// When the lease is over, another member can claim the stream.
		return attempt{r.why.Node, r.firstHop(desc, r.why.Node), max(r.why.Remaining, lease/4)}
	case r.why.Kind == engine.KindNoQuorum && r.why.Node == r.last: // see endAfterFailure, abortForDetour and leaveDetour
		return attempt{r.last, r.firstHop(desc, r.last), lease}
	case desc.Config.Has(cfg.Self) && r.last != cfg.Self:
		return attempt{node: cfg.Self, hop: cfg.Self}
	}
	member := r.candidate(desc)
	return attempt{member, member, lease / 4 * time.Duration(min(1+r.broken, 4))}
}

// candidate returns the member that is asked to become the sequencer: the nearest member that is connected. A member
// whose pipe has failed is tried last, so that a near member that fails cannot keep the sender from a distant member
// that works.
func (r *route) candidate(desc state.Desc) replication.NodeID {
	cfg := &r.service.cfg
	isAway := func(n replication.NodeID) bool { return n != cfg.Self && !cfg.Peers.Responsive(n) }
	members := desc.Config.Nodes()
	first := cfg.Random() % uint64(len(members)) // break ties at random
	members = slices.Concat(members[first:], members[:first])
	cfg.Catalog.Snapshot().NearestFirst(cfg.Self, members)
	return slices.MinFunc(members, func(a, b replication.NodeID) int {
		return cmp.Or(
			cmp.Compare(bit(a == r.last), bit(b == r.last)),
			cmp.Compare(bit(isAway(a)), bit(isAway(b))),
			cmp.Compare(r.failures[a], r.failures[b]),
		)
	})
}

// startTrips is the most round trips that a pipe needs to become ready, if the sequencer has to claim its stream
// first.
const startTrips = 6

// serve opens a pipe to a node, and returns it when it has ended.
func (d *sender) serve(desc state.Desc, to attempt) *pipe {
	s := d.service
	p := &pipe{sender: d, node: to.node, lease: desc.ClaimLease(), opened: make(chan struct{}), ended: make(chan struct{})}
	open := opening{stream: d.stream, process: s.process, number: s.pipes.Add(1)}
	if to.hop != to.node {
		open.detour = detour{from: s.cfg.Self, to: to.node}
	}
	var late <-chan time.Time
	if p.local() {
		p.link = s.attach(s.cfg.Self, open, p)
	} else {
		// However long the lease is, the requests must have time left for another attempt.
		p.link, late = s.dial(to.hop, open, p), time.After(min(to.timeout+s.cfg.Engine.Patience.Pace().Trips(startTrips), s.quorumTimeout()))
	}
	select {
	case <-p.opened:
		p.use()
		if to.hop != to.node {
			s.running.Go(p.leaveDetour)
		}
		d.watch(p, to.hop)
	case <-p.ended:
	case <-late:
	case <-s.closing.Done():
	}
	if p.left == nil {
		p.abort()
		p.link.close()
	}
	return p
}

// maxSilence is the longest that a sender waits for a silent pipe, whose other end may have closed unnoticed. Usually
// the sender gives the pipe up once all its requests have timed out, but a request may have no timeout.
const maxSilence = time.Minute

// watch returns when a pipe has ended, or when the sender should give the pipe up. The second case exists because a
// node that hangs or loses power does not close its connections.
//
// A sequencer whose node answers gets one lease to notice that it is replaced. It then ends the pipe cleanly (S4).
func (d *sender) watch(p *pipe, hop replication.NodeID) {
	for trusted := time.Now(); ; { // the last time at which the sequencer seemed alive
		var again <-chan time.Time
		switch silence, owes := p.silence(); {
		case !owes || p.local():
		case silence < p.lease/2:
			again = time.After(p.lease/2 - silence)
		case silence >= d.service.quorumTimeout() && p.abandoned(), silence >= maxSilence:
			return
		default:
			again = time.After(p.lease / 8)
			if lost, answers := d.lost(p); !lost {
				trusted = time.Now()
			} else if !answers || min(silence, time.Since(trusted)) > p.lease {
				return
			}
			if p.needsDetour(hop) {
				p.abortForDetour(hop)
				return
			}
		}
		select {
		case <-again:
		case <-d.wake:
		case <-p.ended:
			return
		case <-d.service.closing.Done():
			return
		}
	}
}

// lost reports whether the sequencer of a silent pipe is gone. It is gone if the members have accepted another node's
// claim, or if its node does not answer and has long stopped renewing the lease. A sequencer that is merely slow keeps
// its pipes. The result named answers reports whether the sequencer's node has answered the request for its status.
func (d *sender) lost(p *pipe) (lost, answers bool) {
	cfg := &d.service.cfg
	desc, ok := cfg.Catalog.Snapshot().StreamByID(d.stream)
	if !ok {
		return true, false
	}
	ctx, cancel := context.WithTimeout(d.service.closing, p.lease/4)
	defer cancel()
	responds := make(chan bool, 1)
	go func() { responds <- cfg.Engine.Status.Responds(ctx, p.node) }()
	reports := cfg.Engine.Reports(ctx, d.stream, desc.Config)
	_, answers = reports[p.node]
	busy := <-responds // a large group may keep an overloaded node from both answering and renewing
	silence, owes := p.silence()
	alive := answers || busy && silence < d.service.quorumTimeout()
	return owes && silence >= p.lease/4*3 && desc.Config.Majority(func(n replication.NodeID) bool {
		r, ok := reports[n]
		return ok && (r.Status.Claim.Node != p.node || !alive && r.Status.Remaining <= p.lease/3)
	}), answers
}

// refuseRenamed fails the waiting requests whose names no longer refer to the stream.
func (d *sender) refuseRenamed() {
	d.refuse(func(r *request) *engine.Error { r.checksName = true; return nil })
	ctx, cancel := context.WithTimeout(d.service.closing, d.service.quorumTimeout())
	defer cancel()
	fresh, err := d.service.cfg.Catalog.Refresh(ctx)
	if err != nil {
		return
	}
	desc, exists := fresh.StreamByID(d.stream)
	if !exists {
		d.giveUp(refusal(engine.KindNoStream, "It has been dropped."))
		return
	}
	d.refuse(func(r *request) *engine.Error {
		if r.checksName && r.Name != desc.Name {
			return refusal(engine.KindNoStream, "It has been renamed.")
		}
		return nil
	})
}
