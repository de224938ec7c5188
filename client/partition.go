package client

import (
	"context"
	"crypto/rand"
	mathrand "math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// partition drives one replica of [Partitions]. It has no session of its own. Notifications tell it of entries and
// leaders (partition_watch.go), it fetches entries when its state is ready for them (partition_fetch.go), and it claims
// its stream when that has no writer. The goroutine that applies entries also campaigns, so a state that hangs never wins.
type partition struct {
	*Replica
	group *Partitions
	// All claims of the partition share one token, so that none waits for the lease of an earlier one.
	candidate candidate
	opened    chan struct{}
	started   func()        // lets another partition start
	wake      chan struct{} // wakes follow

	urgent      atomic.Bool          // a Sync waits for the next fetch
	listening   atomic.Pointer[conn] // nil before the first LISTEN
	attentive   atomic.Bool          // its LISTEN is in force
	recoveries  atomic.Int64         // how many recoveries the stream has had
	compared    atomic.Int64         // the value of recoveries when the state was last found to fit the log; at first -1
	vacantSince atomic.Int64         // by now(); zero unless the stream is known to have no writer
	mayHold     atomic.Bool          // the outcome of the last CLAIM is unknown, so this instance may be the stream's writer
	wasLed      atomic.Bool          // its empty log may belong to a version without names: see mayBeUnnamed
	newLeader   event

	// Times by now(), for the spreading of leaders.
	//
	// From slowFrom on, the state counts as slow; zero after a fetch that was applied quickly.
	slowFrom     atomic.Int64
	wonAt        atomic.Int64
	declineUntil atomic.Int64 // the instance has resigned, and declines hand-overs until this time
	currentAt    atomic.Int64 // at this time, the state had all entries that were known shortly before
	goal         int64        // the tail at currentAt; only the announcer uses it
	handOver     handOverDelay
}

const (
	// successorLead is the head start of the instance that should lead a partition. The other instances claim the
	// partition only if it still has no leader after this time.
	successorLead = 600 * time.Millisecond
	// successorSteps is how long the instance that should lead a partition takes to fetch the last entries and to
	// claim, as a multiple of a renewal's time.
	successorSteps = 6
	// slowApply is how long a state may take for the entries of one fetch, and still be ready to lead.
	slowApply = 500 * time.Millisecond
	// declineFor is how long a partition stays away from an instance that has resigned it.
	declineFor = time.Minute
	// maxCampaigns is how many partitions of an instance claim at a time. Renewals wait behind these claims.
	maxCampaigns = 12
)

func newPartition(group *Partitions, s stream, state State) *partition {
	r := newReplica(group.client, s, state, group.opts)
	p := &partition{Replica: r, group: group, opened: make(chan struct{}), wake: make(chan struct{}, 1)}
	p.candidate = candidate{
		client: r.client, stream: s, opts: r.opts, token: rand.Text(), route: &route{pool: group.claims, stream: s},
	}
	p.compared.Store(-1)
	r.driver, r.peers, r.followerDelay = p, group.presence, group.batchInterval+maxFetchDelay+lookEvery
	r.ctx, r.stop = context.WithCancelCause(group.ctx)
	return p
}

// start opens the stream, and runs the replica until it stops.
func (p *partition) start() {
	p.started = sync.OnceFunc(p.group.starts.enter(p.ctx))
	defer p.started()
	if err := p.open(); err != nil {
		p.stop(p.explainLoss(p.ctx, err))
	}
	close(p.opened)
	p.run()
}

// open is like [Replica.open], with fewer requests, since an instance opens thousands of streams when it starts.
func (p *partition) open() error {
	var d description
	err := p.client.askInTurn(p.ctx, p.stream, func(conn *conn) (err error) {
		if err := p.ensureBytes(conn, p.group.opts.Create && p.machine.state.mayCreate()); err != nil {
			return err
		}
		if d, err = p.stream.describe(conn); err != nil || d.last.Entry > 0 {
			return err
		}
		return p.refuseOtherService(conn)
	})
	if err != nil {
		return err
	}
	if d.hasRetention {
		return p.stream.errRetention()
	}
	if err := p.tieTo(p.ctx, d.last.Stream); err != nil {
		return err
	}
	p.recoveries.Store(d.recoveries)
	return p.noteExtent(d.extent)
}

func (p *partition) isOpen() bool {
	select {
	case <-p.opened:
		return true
	default:
		return false
	}
}

func (p *partition) isCompared() bool { return p.compared.Load() == p.recoveries.Load() }

func (p *partition) tail() (int64, error) {
	<-p.opened
	tail, err := p.refresh()
	if err != nil {
		return 0, err
	}
	p.urgent.Store(true)
	signal(p.wake)
	return tail, p.machine.progress.await(p.ctx, p.isCompared)
}

func (p *partition) standBack(ctx context.Context) {
	p.declineUntil.Store(int64(now() + declineFor))
	p.group.presence.announceNow(ctx, func(self *instance) bool { return !self.isReady(p.stream) })
}

func (p *partition) declines(at time.Duration) bool { return at < time.Duration(p.declineUntil.Load()) }

func (p *partition) follow() (*Claim, error) {
	began := now()
	var restUntil, fetchAt, retryAt, pause time.Duration // fetchAt is zero until the partition has taken a turn
	for p.ctx.Err() == nil {
		next := time.Duration(forever)
		if urgent := p.urgent.Swap(false); p.machine.lag() > 0 || !p.isCompared() {
			if !urgent && p.isCompared() && fetchAt == 0 {
				fetchAt = max(restUntil, p.group.fetches.take())
			}
			if next = fetchAt; urgent || now() >= next {
				fetchAt, restUntil = 0, now()+p.group.batchInterval
				if err := p.applyKnown(); err != nil {
					return nil, err
				}
				continue
			}
		}
		campaignAt := max(p.campaignAt(began), retryAt)
		if campaignAt == forever {
			pause = 0
		}
		if now() < campaignAt {
			p.sleepUntil(min(next, campaignAt))
			continue
		}
		if claim, err := p.campaign(); claim != nil || err != nil {
			return claim, err
		}
		pause = min(max(2*pause, 20*time.Millisecond), time.Second)
		retryAt = now() + pause
	}
	return nil, context.Cause(p.ctx)
}

func (p *partition) sleepUntil(t time.Duration) {
	var due <-chan time.Time
	if t != forever {
		due = time.After(t - now())
	}
	select {
	case <-due:
	case <-p.wake:
	case <-p.ctx.Done():
	}
}

// mayCampaign reports whether a CLAIM could succeed now. It can if the stream has no writer. It also can if a node has granted
// this instance's last CLAIM, and the connection broke before the answer arrived. All instances then see a writer that does
// not serve, and only this one, which has the token, can end that before the lease expires.
func (p *partition) mayCampaign() bool {
	return (p.vacantSince.Load() != 0 || p.mayHold.Load()) && !p.opts.ReadOnly && !p.group.leaving.Load()
}

// campaignAt returns when this instance should claim the stream. The parameter following is the time at which the
// instance began to follow the stream.
func (p *partition) campaignAt(following time.Duration) time.Duration {
	since, roster := max(time.Duration(p.vacantSince.Load()), following), p.group.presence.roster.Load()
	switch self := p.group.presence.self; {
	case !p.mayCampaign():
		return forever
	case p.vacantSince.Load() == 0: // the writer may be this instance
		return since
	case p.declines(now()):
		return since + standBackFor
	case roster.preferred[p.stream] == self, roster.successor(p.stream) == self:
		return since
	}
	lead := successorLead
	if claims := p.group.claims; roster.successor(p.stream) != "" {
		// On a busy cluster the successor is only slow. A second claim would delay its claim, or undo the hand-over.
		lead = max(lead, min(successorSteps*claims.steps.recent(), claims.leaseShare(3)))
	}
	return since + lead + mathrand.N(successorLead/3)
}

// campaign tries once to get the claim. It returns neither a claim nor an error if a later try may succeed.
func (p *partition) campaign() (*Claim, error) {
	// This also waits for a majority of the stream's members, without which the CLAIM would stall a shared session.
	if _, err := p.refresh(); err != nil {
		return nil, err
	}
	if err := p.applyKnown(); err != nil {
		return nil, err
	}
	select {
	case p.group.campaigns <- struct{}{}:
		defer func() { <-p.group.campaigns }()
	case <-p.ctx.Done():
		return nil, context.Cause(p.ctx)
	}
	if !p.mayCampaign() || !sleep(p.ctx, p.group.claims.strain(len(p.group.campaigns))) {
		return nil, nil
	}
	claim, err := p.claim()
	if isTemporary(err) || hasCode(err, codeHeld, codeFenced) {
		p.client.log().Debug("walle: retrying", "stream", string(p.stream), "error", err)
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	lower(&p.group.claims.lease, claim.Lease())
	p.wonAt.Store(int64(now()))
	p.yieldIfBehind(claim)
	return claim, nil
}

// claim is not interrupted when the replica stops: a claim that is abandoned halfway would leave a lease behind. The
// watchdog limits it.
func (p *partition) claim() (*Claim, error) {
	cand := p.candidate
	p.candidate.attempt += attemptsPerClaim
	conn, err := cand.route.connect(p.ctx, false)
	if err != nil {
		return nil, err
	}
	won, err := cand.claim(conn, "NOWAIT")
	p.mayHold.Store(err != nil && !hasCode(err, codeHeld))
	switch {
	case err == nil && p.ctx.Err() != nil:
		_, _ = conn.query("RELEASE " + cand.object()) // if this fails, the lease expires
		conn.close()
		return nil, context.Cause(p.ctx)
	case err == nil:
		return cand.hold(won, nil)
	case hasCode(err, codeHeld):
		conn.close()
	default:
		conn.terminate()
	}
	return nil, err
}

// attemptsPerClaim is how many attempt numbers each claim reserves for its moves.
const attemptsPerClaim = 1 << 30

// isReady reports whether this instance could take the partition over at once. Only the announcer calls it.
func (p *partition) isReady(at time.Duration) bool {
	lag := p.Lag()
	if lag == 0 || p.machine.reached.Load() >= p.goal {
		p.goal = p.machine.tail.Load()
		p.currentAt.Store(int64(at))
	}
	slowFrom := time.Duration(p.slowFrom.Load())
	slow := lag > 0 && slowFrom != 0 && at > slowFrom && p.reign.Load() == nil
	stale := at-time.Duration(p.currentAt.Load()) > p.group.batchInterval+maxLag
	return !slow && !stale && p.isCompared() && p.attentive.Load() && !p.declines(at)
}
