package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/engine"
)

// hasWorkers reports whether a run has workers even without Options.Workers.
func hasWorkers(o Options) bool { return o.Seed%32 == 13 && !o.Small && !o.Consumers }

const (
	crewName = "w" // the name of the consumer with workers
	crewSize = 3
)

// employ adds workers to the run. Workers need the pipes of sequencers.
func (w *weights) employ(o Options) {
	w.worked, w.shared = true, true
	if o.Workers {
		w.consume(true)
		w.consumed, w.keyed = false, o.Seed%4 != 0
	}
}

// tightDispatch returns dispatcher limits that are low enough for a run to reach them.
func tightDispatch(r *rand.Rand) dispatch.Limits {
	return dispatch.Limits{
		Limits: queue.Limits{Items: 4 << r.IntN(4), Bytes: 1 << 20, Followers: r.IntN(12), PerKey: 1 + r.IntN(4),
			Cancelled: 8, Stretches: 2 + r.IntN(6), Stretch: 1 + r.IntN(8), Soon: 1 + r.IntN(3)},
		SnapshotAfter: 1 << r.IntN(12), ReadAhead: r.IntN(8),
	}
}

// worker is a client that receives entries, and acknowledges, retries, renews or forgets them. It reports the answers
// that it gets to the checker in jobs.go.
type worker struct{ reader }

func (w *world) startWorkers() {
	for i := 0; w.weights.worked && i < crewSize; i++ {
		k := &worker{reader{client: client{world: w, number: i + 1, random: w.chance(forWorkers, uint64(i)), name: crewName}}}
		w.calls.start(fmt.Sprintf("worker %d", k.number), k.run)
	}
}

func (k *worker) run() {
	for w := k.world; !w.stopping(); time.Sleep(about(k.random, w.weights.think)) {
		var batch []*job
		k.onAnyNode(func() { batch = k.act() })
		for len(batch) > 0 && k.random.IntN(12) > 0 { // otherwise the worker dies, and forgets the batch
			time.Sleep(about(k.random, w.weights.think))
			if k.random.IntN(15) == 0 {
				time.Sleep(between(k.random, 0, 2*batch[0].timeout()))
			}
			verb := table[dispatch.Verb]{
				{14, dispatch.Ack}, {4, dispatch.Retry}, {2, dispatch.Renew}, {2, dispatch.Postpone}, {1, dispatch.Park},
			}.draw(k.random)
			n := 1 + k.random.IntN(len(batch))
			k.onAnyNode(func() { _ = k.settle(verb, batch[:n]) })
			if verb != dispatch.Renew && k.random.IntN(10) > 0 { // otherwise the worker uses the same receipts again
				batch = batch[n:]
			}
		}
	}
}

// onAnyNode runs a statement on a random node, as a connection pool would.
func (k *worker) onAnyNode(statement func()) {
	if p := k.world.hosts[k.random.IntN(len(k.world.hosts))].running(); p != nil && p.shared() != nil && p.connect() {
		defer p.sessions.Done()
		k.connect(p)
		statement()
	}
}

func (k *worker) act() []*job {
	d, exists := k.session.catalog.Snapshot().Consumer(k.name)
	switch n := k.random.IntN(100); {
	case !exists:
		k.create()
	case n == 0 && k.world.options.Seed%3 == 0:
		k.restart(d)
	case n < 4:
		k.move()
	case n < 14:
		_ = k.unpark(d)
	case n < 20:
		_, _ = k.look(d)
	case n < 30:
		k.control(d)
	default:
		batch, err := k.receive(d, 1+k.random.IntN(4), about(k.random, 4*k.world.weights.think))
		if needsRestart(err) {
			k.mend(d)
		}
		return batch
	}
	return nil
}

func (k *worker) create() {
	r := k.random
	stream, ok := k.session.catalog.Snapshot().Stream(names[r.IntN(k.world.weights.names)])
	if !ok {
		return
	}
	ctx, cancel := k.statement()
	defer cancel()
	defer k.world.jobs.beginStart(k.world, stream.ID)()
	_, keyed := stream.Schema.KeyIndex()
	req := consumer.CreateRequest{Stream: stream, Hold: r.IntN(3) > 0, Workers: &state.Workers{Ordered: keyed && r.IntN(5) > 0,
		Retries: state.Retries{Timeout: scaled(r, 50*time.Millisecond, 2*time.Second), MaxAttempts: 1 + r.IntN(4),
			Delay: scaled(r, time.Millisecond, 100*time.Millisecond), MaxDelay: time.Second}}}
	k.addSelection(req.Workers, stream.Schema)
	req.Name, req.Members, req.Lease = k.name, k.members(), time.Duration(1+r.IntN(5))*leaseStep
	d, _, err := k.service.Create(ctx, req)
	shown := *req.Workers
	shown.Filter = nil // the filter's memory address differs from run to run
	k.told(err, "create %d on stream %d with %+v and filter %v", d.ID, stream.ID, shown, req.Workers.Filter)
}

func (k *worker) restart(d state.Desc) {
	ctx, cancel := k.statement()
	defer cancel()
	defer k.world.jobs.beginStart(k.world, d.Consumer.Stream)()
	k.world.jobs.replayed.Store(true)
	_, err := k.service.Restart(ctx, d, consumer.First)
	k.told(err, "restart %d", d.ID)
}

// target returns the dispatch.Target for a call. It first waits while the node is paused, because a deposed dispatcher
// whose clock has stopped would still trust its lease.
func (k *worker) target(d state.Desc) dispatch.Target {
	k.session.process.host.sleepPaused()
	if k.patient {
		return dispatch.Target{Log: d, Timeout: healing}
	}
	return dispatch.Target{Log: d, Timeout: scaled(k.random, 50*time.Millisecond, 5*time.Second)}
}

func (k *worker) receive(d state.Desc, limit int, wait time.Duration) (got []*job, err error) {
	ctx, cancel := k.statement()
	defer cancel()
	w, asked := k.world, k.world.now()
	want := dispatch.Demand{Worker: queue.Worker{Token: k.random.Uint64()}, Limit: limit, Until: time.Now().Add(wait)}
	if want.Worker.Token%4 != 0 {
		want.Worker.Session = queue.SessionNamed(k.name)
	}
	batch, err := k.session.process.dispatch.Receive(ctx, k.target(d), want)
	if err != nil {
		k.told(err, "receive")
		return nil, err
	}
	defer batch.Close()
	for (k.patient || k.random.IntN(20) > 0) && batch.Next(ctx) { // otherwise the worker's connection breaks
		j := &job{log: d, entry: *batch.Entry(), attempt: batch.Attempt(), receipt: batch.Receipt(), asked: asked}
		j.entry.Data = slices.Clone(j.entry.Data)
		if k.told(nil, "receive %v", j) {
			w.jobs.received(w, j)
			got = append(got, j)
		}
	}
	return got, batch.Err()
}

func (k *worker) settle(verb dispatch.Verb, batch []*job) error {
	ctx, cancel := k.statement()
	defer cancel()
	what := dispatch.Settlement{Verb: verb, Delay: queue.GrowingDelay}
	if verb == dispatch.Postpone {
		what.Delay = time.Duration(k.random.IntN(3)) * 100 * time.Millisecond
	}
	for _, j := range batch {
		what.Receipts = append(what.Receipts, j.receipt)
	}
	answered := k.world.jobs.beginSettle(k.world, verb, batch)
	verdicts, err := k.session.process.dispatch.Settle(ctx, k.target(batch[0].log), what)
	if k.told(err, "verb %d for %v: %v", verb, batch, verdicts) {
		answered(verdicts)
	}
	return err
}

func (k *worker) unpark(d state.Desc) error {
	_, err := k.apply(d, dispatch.UnparkAll)
	return err
}

// look asks for the position, on which retention and backups rely, and checks it.
func (k *worker) look(d state.Desc) (state.Progress, error) {
	ctx, cancel := k.statement()
	defer cancel()
	p, err := k.session.catalog.ProgressOf(ctx, d)
	if k.told(err, "%d is at %+v", d.ID, p.Ack) {
		k.world.jobs.passed(k.world, p)
	}
	return p, err
}

// healWorkers demands that a worker can finish all entries of a consumer, once the parked ones are retried.
func (w *world) healWorkers(d state.Desc) {
	k := &worker{reader{client: client{world: w, random: w.chance(forWorkers), patient: true, name: d.Name}}}
	k.connect(w.living()[0].running())
	var err error
	for end := w.now() + 2*healing; w.now() < end; {
		var finished bool
		finished, err = k.drain(d)
		_, recovered := w.history.catalogRecovered()
		if finished || recovered && errors.Is(err, consumer.ErrOrphaned) {
			return
		}
		k.mend(d) // repair the consumer even without an error, because a parked entry that was trimmed causes none
		if now, _ := w.newest().StreamByID(d.ID); now.HasWorkers() && now.Consumer.Workers.Paused == state.On {
			_ = k.alter(catalog.AlterRequest{Flow: state.Flow{Paused: state.Off}})
		}
		time.Sleep(200 * time.Millisecond)
	}
	w.fail(allDone, "consumer %d does not come to its end: %v", d.ID, err)
}

// drain acknowledges all entries that the worker can receive, and reports whether the consumer has then reached the
// end of its stream.
func (k *worker) drain(d state.Desc) (finished bool, err error) {
	for range 1000 {
		batch, err := k.receive(d, 50, 0)
		if err != nil && !errors.Is(err, dispatch.ErrClogged) {
			return false, err
		}
		if len(batch) == 0 {
			break
		}
		if err := k.settle(dispatch.Ack, batch); err != nil {
			return false, err
		}
	}
	p, err := k.look(d)
	if err != nil {
		return false, err
	}
	ctx, cancel := k.statement()
	defer cancel()
	commit, err := k.session.engine.ReadPoint(ctx, p.Stream.ID, p.Stream.Config)
	if err != nil || p.Entry < commit {
		return false, errors.Join(err, k.unpark(d))
	}
	entries, _ := collect(ctx, 0)(k.session.engine.Read(ctx, engine.ReadRequest{Stream: p.Stream.ID, Config: p.Stream.Config}))
	k.world.jobs.finished(k.world, d, entries) // checks only the entries that retention has left
	return true, nil
}
