package purge

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Config configures a Purger. All fields are required.
type Config struct {
	Self     replication.NodeID
	Catalog  *catalog.Catalog
	Engine   *engine.Engine
	Store    Store
	Keys     *keys.Index
	Dispatch *dispatch.Service
	Peers    catalog.Peers
	Alive    func(replication.NodeID) bool // whether a node is this one, or connected to it
	Random   func() uint64
	Logger   *slog.Logger
}

// Store is the engine's storage: see store.Store.
type Store interface {
	Streams() ([]replication.StreamID, error)
	Scan(node.ScanRequest) node.Scanner
	Space() node.Space
	Purge(ctx context.Context, progress func(step string, bytesLeft uint64)) error
}

// Purger runs the purges of one node, one at a time. Any goroutine may call it.
type Purger struct {
	cfg     Config
	process uint64        // a random number that distinguishes this run of the node from earlier ones
	wake    chan struct{} // capacity 1: a purge is wanted
	stop    context.CancelFunc
	running sync.WaitGroup

	mu           sync.Mutex // guards the rest
	begun, ended uint64     // counts of passes
	status       Status
}

// Status is what a node's Purger is doing. Nodes exchange it as JSON.
type Status struct {
	Step      string // "" between two purges
	BytesLeft uint64 // bytes left in the step; 0 if unknown
	Holds     []Hold // the Holds of the last finished purge
}

// Start starts the Purger of a node. Close it before any of the components in its Config.
func Start(cfg Config) *Purger {
	ctx, stop := context.WithCancel(context.Background())
	p := &Purger{cfg: cfg, process: cfg.Random() | 1, wake: make(chan struct{}, 1), stop: stop}
	p.running.Go(func() { p.run(ctx) })
	return p
}

// Close interrupts a running purge.
func (p *Purger) Close() {
	p.stop()
	p.running.Wait()
}

// Register makes mux answer the calls of other nodes.
func (p *Purger) Register(mux *rpc.Mux) { purgeCall.Handle(mux, rpc.Infallible(p.answer)) }

const (
	// triesPerInterval limits how often a purge that ended with Holds is retried within one purge_interval.
	triesPerInterval = 8
	// maxSleep limits each sleep, so that the schedule soon notices a jump of the clock.
	maxSleep = time.Minute
)

func (p *Purger) run(ctx context.Context) {
	for last := (time.Time{}); ; {
		changed := p.cfg.Catalog.Watch()
		var due <-chan time.Time
		if interval := p.cfg.Catalog.Snapshot().PurgeInterval(); interval > 0 {
			if wait := max(p.untilDue(interval), interval/triesPerInterval-time.Since(last)); wait > 0 {
				due = time.After(min(wait, maxSleep))
			} else {
				p.signal()
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-due:
		case <-p.wake:
			p.purge(ctx)
			last = time.Now()
		}
	}
}

// untilDue returns the time to this node's next scheduled purge. Each node shortens the interval by a different
// amount, up to an eighth, so that the members of a stream seldom purge together.
func (p *Purger) untilDue(interval time.Duration) time.Duration {
	for _, n := range p.cfg.Catalog.Snapshot().Purges() {
		if n.Node.ID != p.cfg.Self {
			continue
		}
		age := p.cfg.Engine.TimeOfDay(time.Now()).Sub(n.UpTo)
		if age < 0 { // the clock was ahead
			return 0
		}
		return interval - time.Duration(p.process%uint64(interval/8+1)) - age
	}
	return interval
}

func (p *Purger) signal() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

func (p *Purger) purge(ctx context.Context) {
	p.mu.Lock()
	p.begun++
	p.mu.Unlock()
	began := time.Now()
	next := pass{Config: &p.cfg, progress: p.noteProgress, firsts: make(map[replication.StreamID]replication.EntryID)}
	holds := next.run(ctx)
	switch {
	case ctx.Err() != nil:
		return
	case len(holds) > 0:
		p.cfg.Logger.Warn("deleted data may remain in this node's files", "reason", Reasons(holds))
	default:
		p.cfg.Logger.Info("deleted data was purged from this node's files", "took", time.Since(began).Round(time.Millisecond))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended, p.status = p.begun, Status{Holds: holds}
}

func (p *Purger) noteProgress(step string, bytesLeft uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.status.Step, p.status.BytesLeft = step, bytesLeft
}

// ticket names a pass of a node.
type ticket struct{ Process, Pass uint64 }

// purgeCall asks a node to purge its files, or to report the progress of its purge.
var purgeCall = rpc.Declare[request, answer]("purge", rpc.JSON, rpc.JSON)

type request struct {
	// Await is the ticket from the previous answer. A ticket that this process did not issue, such as the zero ticket,
	// asks for a new purge. A node that restarts therefore purges again. If Await is nil, the request only asks for
	// the Status.
	Await *ticket
}

type answer struct {
	Status
	Ticket ticket
	Ended  bool // the ticket's pass, or a later one, has ended
}

func (p *Purger) answer(_ context.Context, req request) answer {
	p.mu.Lock()
	defer p.mu.Unlock()
	if req.Await == nil {
		return answer{Status: p.status}
	}
	t := *req.Await
	if t.Process != p.process {
		t = ticket{p.process, p.begun + 1} // P4
		p.signal()
	}
	return answer{Status: p.status, Ticket: t, Ended: p.ended >= t.Pass}
}
