package dispatch

import (
	"context"
	"fmt"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/sequencer"
)

// Limits bound the memory and the log of a dispatcher.
type Limits struct {
	queue.Limits
	SnapshotAfter int // bytes of records; no fewer than the last snapshot had
	ReadAhead     int // how many keys it reads at a time
}

// Start is the sequencer.Config.Dispatch of a node with the default limits.
func Start(ctx context.Context, seat sequencer.Seat) (sequencer.Dispatcher, error) {
	return Limits{Limits: queue.DefaultLimits(), SnapshotAfter: 1 << 20, ReadAhead: 256}.Start(ctx, seat)
}

// dispatcher serves one history of a consumer under one claim. The goroutine of its sequencer owns it.
type dispatcher struct {
	seat    sequencer.Seat
	log     state.Desc // as of this round
	history history
	queue   *queue.Queue
	source  *source
	journal journal
	origin  time.Time   // of the queue's clock
	timer   *time.Timer // asks for a round when a timeout or a delay ends
	offered bool        // the last round has left entries Ready, so all waiting workers have been rung
}

// loadTimeout limits the fold of a consumer's log.
const loadTimeout = 10 * time.Second

// Start folds the log of a consumer that has just been claimed, and returns its dispatcher.
func (l Limits) Start(ctx context.Context, seat sequencer.Seat) (sequencer.Dispatcher, error) {
	loading, cancel := progress.WithTimeout(ctx, loadTimeout)
	defer cancel()
	p, err := seat.Catalog.ProgressAt(loading, seat.Log, seat.Claim.Tail())
	if err != nil {
		return nil, err
	}
	q, err := fold(loading, seat.Engine, p, seat.Claim.Tail(), l.Limits)
	if err != nil {
		return nil, err
	}
	return &dispatcher{
		seat: seat, log: p.Log, history: historyOf(p.Log, p.Stream), queue: q,
		source:  &source{seat: seat, queue: q, ordered: p.Log.Consumer.Workers.Ordered, readAhead: l.ReadAhead},
		journal: newJournal(seat, p, l.SnapshotAfter),
		origin:  time.Now().Add(-q.Now.Clock), timer: time.AfterFunc(0, seat.Wake),
	}, nil
}

func (d *dispatcher) Close() {
	d.timer.Stop()
	d.source.close()
}

// Decide settles receipts first: they may have waited for the last append while their time ran out, and they free keys
// for the workers of the same round.
func (d *dispatcher) Decide(ctx context.Context, bodies [][]byte) (round sequencer.Round, err error) {
	if err := d.followCatalog(); err != nil {
		return round, err
	}
	d.tick()
	calls, replies, wanted := make([]call, len(bodies)), make([]reply, len(bodies)), 0
	for i := range calls {
		c := &calls[i]
		if err := c.decode(bodies[i]); err != nil {
			return round, fmt.Errorf("a call to the dispatcher is malformed: %w", err)
		}
		if c.receives() {
			wanted += c.limit
			d.source.learn(c.at)
		} else {
			replies[i] = d.settle(c)
		}
	}
	d.queue.Expire()
	d.source.fill(ctx, wanted+1) // one more tells whether to ring
	if ctx.Err() != nil {
		return round, context.Cause(ctx)
	}
	for i := range calls {
		switch c := &calls[i]; {
		case c.receives():
			replies[i] = d.receive(c)
		case c.Verb == giveBack: // its receive may be in this round
			d.queue.Return(c.worker.Token, c.at.Entry)
		}
		round.Replies = append(round.Replies, replies[i].encode())
	}
	offered := d.queue.Count(queue.Ready) > 0
	round.Ring, d.offered = offered && !d.offered, offered
	_, round.Timing = d.queue.NextDue()
	round.Record = d.journal.record(d.queue)
	return round, nil
}

func (d *dispatcher) Committed(ctx context.Context) {
	d.tick()
	d.queue.StartTimeouts()
	if due, ok := d.queue.NextDue(); ok {
		d.timer.Reset(min(due-d.queue.Now.Clock, clockInterval))
	}
	d.source.wakeForMore(ctx)
	d.journal.trim(ctx, d.log)
}

func (d *dispatcher) tick() {
	now := time.Now()
	d.queue.Now = queue.Time{Clock: now.Sub(d.origin), Wall: d.seat.Engine.TimeOfDay(now).UnixMicro()}
}

// followCatalog takes the options as they are now. It fails once the history has ended: the next dispatcher folds the
// log in the light of that. RESTART waits until the node with the claim has heard of it.
func (d *dispatcher) followCatalog() error {
	snapshot := d.seat.Catalog.Snapshot()
	log, exists := snapshot.StreamByID(d.log.ID)
	if !exists {
		return d.log.Ref().ErrorOf("append", engine.KindNoStream)
	}
	stream, _ := snapshot.StreamByID(log.Consumer.Stream)
	if stream.IsRecovering() || historyOf(log, stream) != d.history {
		return &engine.Error{Op: "append", Kind: engine.KindNotClaimed, Detail: "The consumer was restarted or recovered."}
	}
	d.log, d.source.stream, d.queue.Retries = log, stream, log.Consumer.Workers.Retries
	return nil
}

// settle decides a call about receipts or parked entries.
func (d *dispatcher) settle(c *call) (r reply) {
	switch q := d.queue; c.Verb {
	case Ack, Retry, Renew:
		r.verdicts = make([]queue.Verdict, len(c.Receipts))
		for i, receipt := range c.Receipts {
			r.verdicts[i] = d.settleReceipt(c, receipt)
		}
	case Unpark:
		r.entries = q.Unpark(c.entries)
	case UnparkAll:
		r.entries = q.Unpark(q.ParkedIDs())
	case Skip:
		r.entries = q.Skip(c.entries)
	case SkipAll:
		r.entries = q.Skip(q.ParkedIDs())
	}
	return r
}

func (d *dispatcher) settleReceipt(c *call, r Receipt) queue.Verdict {
	if r.history != d.history {
		return queue.Restarted
	}
	it, verdict := d.queue.Find(r.Entry, r.token)
	switch {
	case verdict != queue.Counts:
	case c.Verb == Ack:
		d.queue.Ack(it)
	case c.Verb == Retry:
		d.queue.Retry(it, c.Delay, c.Error)
	default:
		d.queue.Renew(it)
	}
	return verdict
}

func (d *dispatcher) receive(c *call) reply {
	q, source := d.queue, d.source
	switch {
	case d.log.Consumer.Unconfirmed:
		return reply{outlook: unconfirmed, failure: failure{entry: q.Position() + 1}}
	case source.lost():
		return reply{outlook: unreadable, failure: failure{engine.KindTrimmed, q.Needed(), source.bounds.First}}
	}
	r := reply{history: d.history, recovered: source.stream.Config.Recovered}
	if c.Verb == repeat {
		r.deliveries = q.Repeat(c.worker.Token)
	}
	if len(r.deliveries) == 0 {
		r.deliveries = q.Receive(c.worker, c.limit)
	}
	switch {
	case q.Count(queue.Ready) > 0:
		r.outlook = ready
	case source.failed != nil:
		r.outlook, r.failure = unreadable, *source.failed
	case source.hasMore():
		r.outlook = searching
	case q.Full() && q.Count(queue.Parked) > q.Count(queue.InFlight)+q.Count(queue.Delayed):
		r.outlook = clogged
	}
	d.offered = d.offered && r.outlook == ready
	return r
}
