package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Partitions is one instance of a service that has many state machines, each with a stream and a leader of its own. Its
// replicas share a few sessions, and the instances spread the leaders evenly among themselves.
//
// Only claims decide who leads. What the instances know of each other may be wrong at any time, which costs only speed.
type Partitions struct {
	client        *Client
	opts          Options
	batchInterval time.Duration
	presence      *presence
	upgrader      upgrader
	namePoller    namePoller

	claims, listeners *sessionPool
	campaigns         chan struct{} // has an element for each partition that is claiming its stream
	starts            *gate         // so that the first partitions lead before the last are opened
	// firstReplays is a separate gate for the first replay of each partition. First replays are long, and partitions
	// that have already caught up must not wait behind them.
	firstReplays *gate
	replays      *gate
	fetches      fetchTurns
	leaving      atomic.Bool

	ctx      context.Context
	stop     context.CancelCauseFunc
	running  sync.WaitGroup
	finished chan struct{} // closed when run has returned

	mu     sync.RWMutex // guards what follows, and orders additions to running before the end
	byName map[stream]*partition
	sorted []*partition // nil if it has to be rebuilt
	known  *names       // the names in State.Commands, which all partitions share; nil before the first Add
}

const (
	// defaultLease is the lease of a new stream. An instance without Options.Lease derives its timing from it.
	defaultLease = 10 * time.Second
	// defaultBatchInterval is how often a partition fetches the entries of a busy stream.
	defaultBatchInterval = 100 * time.Millisecond
)

// ReplicatePartitions is like Replicate for each of the given streams, but costs far less, and spreads the leaders over
// the instances that name the same service. Each instance needs an Options.Name of its own. Programs that call Replicate
// can take part in the same streams, with the same Options.Service.
//
// It does not wait for the partitions, so that one without a majority cannot keep the others from starting: see
// [Partitions.Add]. The exception is a new service with State.Commands, whose partitions lead only once all are open.
// ctx limits only the call. The instances find each other in the shared stream SERVICE_instances, for which the role
// needs INSERT and SELECT unless it is ReadOnly. Options.Create creates that stream too, and makes all new streams
// independent.
func (c *Client) ReplicatePartitions(
	ctx context.Context, service string, states map[string]State, opts Options,
) (*Partitions, error) {
	if service == "" {
		return nil, errors.New("the service needs a name")
	}
	var known *names
	for name, state := range states {
		if err := checkPartition(name, state, known); err != nil {
			return nil, err
		}
		known = new(state.names())
	}
	opts.Service = cmp.Or(opts.Service, service)
	ps := &Partitions{
		client: c, opts: opts, batchInterval: cmp.Or(max(c.BatchInterval, 0), defaultBatchInterval),
		presence: newPresence(c, service, opts), campaigns: make(chan struct{}, maxCampaigns), replays: newGate(2),
		firstReplays: newGate(2), starts: newGate(8), finished: make(chan struct{}), byName: make(map[stream]*partition),
	}
	ps.namePoller.turn = make(chan struct{}, 1)
	ps.presence.report, ps.presence.details = ps.report, ps.details
	ps.presence.changed, ps.presence.refused = ps.noteRoster, ps.noteRefusal
	if !opts.ReadOnly {
		if err := ps.presence.open(ctx); err != nil {
			return nil, err
		}
	}
	ps.claims, ps.listeners = newClaimPool(c, cmp.Or(opts.Lease, defaultLease)), newListenPool(c, ps.batchInterval)
	ps.ctx, ps.stop = context.WithCancelCause(c.ctx)
	if err := c.spawn(ps.run); err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(states)) {
		if _, err := ps.Add(name, states[name]); err != nil {
			return nil, err // the client has been closed
		}
	}
	return ps, nil
}

// checkPartition validates a new partition. known is the command names of the other partitions, or nil if there
// are none.
func checkPartition(name string, state State, known *names) error {
	if known != nil && !slices.Equal(*known, state.names()) {
		return fmt.Errorf("partition %q has other names in State.Commands than the other partitions, but a service is "+
			"upgraded as a whole: give all of them the same names, or use two services", name)
	}
	if err := cmp.Or(stream(name).check(), state.check()); err != nil {
		return fmt.Errorf("partition %q: %w", name, err)
	}
	return nil
}

func (ps *Partitions) run() {
	defer close(ps.finished)
	defer ps.listeners.close()
	defer ps.claims.close()
	if !ps.opts.ReadOnly {
		ps.running.Go(func() { ps.presence.readAll(ps.ctx) })
		ps.running.Go(func() { ps.presence.announceAll(ps.ctx) })
		ps.running.Go(ps.rebalance)
	}
	ps.surveyAll()
	ps.list() // takes the lock, so an Add has either started its partition by now, or fails
	ps.running.Wait()
}

// Add starts to replicate another stream, and returns at once. The replica catches up in the background, and leads only
// after that; [Replica.Sync] waits for it. An error, such as a missing stream, stops this replica alone: it is logged,
// ends the replica's Context, and shows in Status until you remove the partition.
//
// Instances need not have the same partitions. Each partition is led by one of those that have it. All partitions
// must have the same names in State.Commands.
func (ps *Partitions) Add(name string, state State) (*Replica, error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if err := checkPartition(name, state, ps.known); err != nil {
		return nil, err
	}
	if ps.ctx.Err() != nil {
		return nil, context.Cause(ps.ctx)
	}
	if ps.byName[stream(name)] != nil {
		return nil, fmt.Errorf("this instance already has partition %q: remove it first", name)
	}
	p := newPartition(ps, stream(name), state)
	ps.byName[p.stream], ps.sorted, ps.known = p, nil, &p.machine.vocabulary.known
	ps.running.Go(func() {
		p.start()
		if err := p.Close(); err != nil {
			ps.client.log().Error("walle: a partition has stopped", "stream", name, "error", err)
		}
	})
	return p.Replica, nil
}

// Remove resigns a partition, closes its replica, and returns the result of [Replica.Close]. The stream stays, and other
// instances go on with it. If this instance has no such partition, Remove does nothing.
func (ps *Partitions) Remove(name string) error {
	r := ps.Replica(name)
	if r == nil {
		return nil
	}
	if r.reign.Load() != nil {
		r.driver.standBack(r.ctx)
	}
	err := r.Close()
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if p := ps.byName[r.stream]; p != nil && p.Replica == r {
		delete(ps.byName, r.stream)
		ps.sorted = nil
	}
	return err
}

// Replica returns the replica of a partition, with which you propose and read; nil if this instance does not have it.
func (ps *Partitions) Replica(name string) *Replica {
	ps.mu.RLock()
	defer ps.mu.RUnlock()
	if p := ps.byName[stream(name)]; p != nil {
		return p.Replica
	}
	return nil
}

// PartitionStatus describes a partition as one instance sees it.
type PartitionStatus struct {
	Stream  string
	Leader  Leader // see [Replica.Leader]
	Leading bool   // this instance leads
	Started bool   // the replica has caught up once
	Lag     int64  // see [Replica.Lag]
	Err     error  // why the replica has stopped; nil while it runs

	Checkpoint CheckpointStatus
}

// MarshalJSON gives Err as its text, or as null.
func (s PartitionStatus) MarshalJSON() ([]byte, error) {
	type fields PartitionStatus // without this method
	return json.Marshal(struct {
		fields
		Err *string
	}{fields(s), errorText(s.Err)})
}

// Status describes all partitions of this instance, in the order of their names. It makes no request.
func (ps *Partitions) Status() []PartitionStatus {
	var all []PartitionStatus
	for _, p := range ps.list() {
		_, notLeading := p.leading()
		all = append(all, PartitionStatus{
			Stream: string(p.stream), Leader: p.Leader(), Leading: notLeading == nil, Started: p.compared.Load() >= 0,
			Lag: p.Lag(), Err: context.Cause(p.ctx), Checkpoint: p.CheckpointStatus(),
		})
	}
	return all
}

// closeTimeout limits the hand-over in Close.
const closeTimeout = 15 * time.Second

// Close calls HandOver for up to 15 seconds, unless you have already called HandOver, and then closes all replicas. No
// callback of any State runs afterwards. If errors had already stopped some replicas, Close returns those errors.
func (ps *Partitions) Close() error {
	if !ps.leaving.Load() {
		ctx, cancel := context.WithTimeout(ps.ctx, closeTimeout)
		defer cancel()
		_ = ps.HandOver(ctx) // the remaining partitions are resigned all at once
	}
	ps.stop(errReplicaClosed)
	<-ps.finished
	var errs []error
	for _, p := range ps.list() {
		if err := p.Close(); err != nil {
			errs = append(errs, fmt.Errorf("partition %q: %w", string(p.stream), err))
		}
	}
	return errors.Join(errs...)
}

// list returns the partitions in the order of their names. The caller must not change the slice.
func (ps *Partitions) list() []*partition {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.sorted == nil {
		ps.sorted = slices.SortedFunc(maps.Values(ps.byName), func(a, b *partition) int { return cmp.Compare(a.stream, b.stream) })
	}
	return ps.sorted
}

// report returns the partitions that this instance may lead, and those of them for which it is not ready.
func (ps *Partitions) report() (streams, behind []stream) {
	if ps.leaving.Load() {
		return nil, nil
	}
	at, all := now(), ps.list()
	streams = make([]stream, 0, len(all))
	for _, p := range all {
		if p.ctx.Err() != nil {
			continue
		}
		streams = append(streams, p.stream)
		if !p.isReady(at) {
			behind = append(behind, p.stream)
		}
	}
	return streams, behind
}

// noteRoster passes a new roster to the upgrader, to the partitions without a leader, and to the partitions whose
// checkpoint cannot be fetched.
func (ps *Partitions) noteRoster() {
	if ps.upgrader.noteRoster(ps.presence.roster.Load()) {
		ps.presence.announceSoon() // Upgrade waits to hear of the progress
	}
	for _, p := range ps.list() {
		if p.vacantSince.Load() != 0 {
			signal(p.wake)
		}
	}
	for i := range ps.presence.others() {
		for s, id := range i.Unfetched {
			if r := ps.Replica(string(s)); r != nil {
				r.doubt(id)
			}
		}
	}
}

// noteRefusal is called when an announcement is refused for lack of space. It informs the partitions that this
// instance leads.
func (ps *Partitions) noteRefusal(lasted time.Duration) {
	for _, p := range ps.list() {
		if g := p.reign.Load(); g != nil {
			g.schedule.noteFullNearby(lasted)
		}
	}
}
