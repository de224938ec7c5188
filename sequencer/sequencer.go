package sequencer

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/replication"
)

// sequencer orders and appends the requests for one shared stream. It holds the stream's claim on behalf of all
// sessions in the cluster. It goes through three phases: claiming the stream, serving requests, and stopping.
//
// The sequencer's goroutine repeatedly takes all requests that have arrived, from all nodes, as one batch. It decides
// each request, which means that it checks the request and assigns versions, and then starts the append. It does not
// wait for the commit before it decides the next request, so many appends are in flight at once. The flight holds
// each answer back until the entries that the decision depends on are committed. A second goroutine, keep, renews the
// lease.
//
// Nothing in a sequencer is durable, and its state lasts no longer than the claim. A successor learns what it needs
// from the log, the index of keys and the catalog.
type sequencer struct {
	service  *Service
	stream   replication.StreamID
	ctx      context.Context // ends when the sequencer has to stop; the cause says why
	stop     context.CancelCauseFunc
	wake     chan struct{} // signals new jobs, news for jobs that are aside, or a failed append
	flight   flight
	transfer transfer

	caretaker caretaker
	begun     chan struct{} // closed when its claim has succeeded or failed

	// These fields are set before the sequencer begins to serve.
	claim *engine.Claim
	desc  state.Desc // the stream's description at the time of the claim

	// Only the sequencer's goroutine uses these fields.
	next replication.EntryID // the id of the next entry
	// period is the period of the lease in which the sequencer last confirmed the stream's description (S6).
	period   uint64
	versions *versions // nil if the stream has no key
	aside    aside
	marks    marks
	counter  *counter      // nil before the first draw
	columns  *state.Schema // the stream's columns when the current batch arrived
	mark     state.Mark    // a prepared commit's mark on the stream at that time; unrelated to the field marks

	// sendersVersion is the newest catalog version that a request has carried; see versions.compare.
	sendersVersion replication.EntryID

	// These fields tell the goroutine that runs the method keep that the lease is still needed.
	deciding atomic.Bool   // the goroutine has a batch or jobs aside, or its Dispatcher has timers
	worked   atomic.Bool   // the goroutine has had a batch since keep last looked
	stirred  chan struct{} // signals that worked was set

	mu         sync.Mutex // guards what follows
	phase      phase
	inlets     map[replication.NodeID]*inlet
	superseded []*inlet // see endSuperseded
	queue      []job
	advanced   time.Time // when the inlets were last told of progress

	announced replication.EntryID // the commit that the inlets were last told
}

type phase uint8

const (
	claiming phase = iota
	serving
	stopping
)

func newSequencer(s *Service, id replication.StreamID) *sequencer {
	q := &sequencer{
		service: s, stream: id, wake: make(chan struct{}, 1), stirred: make(chan struct{}, 1),
		inlets: make(map[replication.NodeID]*inlet), begun: make(chan struct{}),
	}
	q.caretaker = caretaker{sequencer: q, appends: make(map[replication.NodeID]streak)}
	q.ctx, q.stop = context.WithCancelCause(progress.WithObserver(s.closing, q.advance))
	q.flight.wake = q.wake
	return q
}

func (q *sequencer) run() {
	var keeping sync.WaitGroup
	err := q.begin()
	close(q.begun)
	if err == nil {
		q.transfer.restart() // the previous sequencer may have answered an empty request while this one read the tail
		q.enter(serving)
		keeping.Go(q.keep)
		err = q.serve()
	}
	q.stop(err)
	keeping.Wait()
	q.handOver()
}

// serve decides batch after batch, and returns why it cannot go on.
func (q *sequencer) serve() error {
	if q.desc.HasWorkers() {
		return q.dispatch()
	}
	q.columns, q.mark = q.desc.Schema, q.desc.Mark
	q.continueLog()
	defer q.dropAside()
	batch, err := q.nextBatch(nil)
	for ; err == nil; batch, err = q.nextBatch(batch) {
		q.caretaker.noteAppends(batch)
		if err = q.flight.err(); err == nil {
			err = q.decideInParts(batch)
		}
		if err != nil && !q.resume(asError(err)) {
			return err
		}
		if why := q.caretaker.maybeMakeWay(); why != nil {
			return why
		}
	}
	return err
}

// nextBatch waits for a signal, and returns the jobs that have arrived. It recycles the memory of the previous batch.
func (q *sequencer) nextBatch(previous []job) (batch []job, err error) {
	spareJobs.put(previous)
	select {
	case <-q.wake:
	case <-q.ctx.Done():
		return nil, context.Cause(q.ctx)
	}
	q.mu.Lock()
	superseded := q.superseded
	batch, q.queue, q.superseded = q.queue, nil, nil
	q.mu.Unlock()
	q.endSuperseded(superseded)
	return batch, nil
}

// continueLog resets the sequencer's state to the end of the claim's log. All entries of that log must be committed.
func (q *sequencer) continueLog() {
	q.next = q.claim.Next()
	q.versions = newVersions(q)
}

// resume lets the sequencer keep its claim after a failure that a new claim would not mend, such as full disks. It
// returns false if the sequencer has to stop. It forgets the decisions that were not appended, and refuses their
// requests.
func (q *sequencer) resume(why *engine.Error) bool {
	if !lasting(why) || q.flight.await(q.ctx) != nil || !q.flight.reset() {
		return false
	}
	q.startOver(why)
	return true
}

// startOver forgets all requests and decisions. Nothing may be in flight.
func (q *sequencer) startOver(why *engine.Error) {
	q.endPipes(why)
	q.dropAside()
	q.continueLog()
}

func (q *sequencer) beginDeciding() {
	q.deciding.Store(true)
	q.stir()
}

// stir tells the goroutine that runs the method keep that the lease is still needed.
func (q *sequencer) stir() {
	if !q.worked.Swap(true) {
		signal(q.stirred)
	}
}

// decideInParts decides a batch, which may be empty. It splits a large batch into parts, to bound the memory for
// their keys.
func (q *sequencer) decideInParts(batch []job) error {
	for {
		part := batch
		if q.versions != nil {
			part = q.versions.caches.firstPart(batch)
		}
		if len(part)+len(q.aside.jobs) > 0 {
			if err := q.decideAll(part); err != nil {
				return err
			}
		}
		clear(part)
		if q.versions != nil {
			q.versions.caches.shrink()
		}
		if batch = batch[len(part):]; len(batch) == 0 {
			return nil
		}
	}
}

func (q *sequencer) decideAll(batch []job) error {
	q.beginDeciding()
	defer func() { q.deciding.Store(len(q.aside.jobs) > 0) }()
	if q.versions != nil {
		defer q.versions.unload()
		if err := q.versions.load(q.ctx, batch); err != nil {
			return err
		}
	}
	loaded := q.columns
	name, err := q.name(batch)
	if err == nil && !haveSameKeys(loaded, q.columns) {
		return q.changeKeys()
	}
	if err == nil {
		err = q.resumeAside(name)
	}
	for i := 0; i < len(batch) && err == nil; i++ {
		err = q.consider(&batch[i], name)
	}
	if err != nil {
		return err
	}
	return q.endFailed()
}

// consider takes a job, refuses it, or sets it aside.
func (q *sequencer) consider(j *job, name string) error {
	if j.inlet.ended.Load() {
		return nil
	}
	if why := j.refuse(name); why != nil {
		return q.flight.add(decision{inlet: j.inlet, refusal: why})
	}
	if q.aside.blocks(j) {
		return q.setAside(j)
	}
	if until, waits := q.marks.await(j); waits { // S16
		return q.awaitRival(j, until)
	}
	if j.EndsBlock && q.marks.end(j) {
		q.wakeAt(time.Now())
	}
	dryRun := j.DryRun
	if err := q.decide(j); err != errAside {
		return err
	}
	j.DryRun = dryRun
	return q.setAside(j)
}

// refuse returns why j must not be taken, or nil. name is the stream's current name. A refusal ends the whole pipe,
// so that the session's next request is not taken either.
func (j *job) refuse(name string) (why *engine.Error) {
	switch {
	case j.expired(): // S8
		why = tooLate()
	case j.Name != name: // S5
		why = refusal(engine.KindNoStream, "It has been renamed.")
	default:
		return nil
	}
	j.inlet.ended.Store(true)
	return why
}

// decide decides a job and starts its append, or returns errAside.
func (q *sequencer) decide(j *job) error {
	if q.isDenied(j) { // S18
		return q.fail(j.decision(), denied())
	}
	if j.draw != nil { // S14
		return q.answerDraw(j)
	}
	d, rows := j.decision(), j.Rows
	if q.isFenced(j) { // S9
		return q.fail(d, fenced())
	}
	if j.misses(q.columns) { // S10
		return q.fail(d, outdatedColumns())
	}
	if len(rows) == 0 && j.Unchanged == nil && j.signature.writer == 0 && !j.EndsBlock { // from awaitTaken, or a barrier
		q.transfer.restart()
	}
	outdated := j.Unchanged != nil && *j.Unchanged != q.next-1
	j.DryRun = j.DryRun || outdated // still check its versions, whose error is more useful
	if q.versions != nil {
		q.sendersVersion = max(q.sendersVersion, j.version)
		var err error
		if rows, err = q.versions.decide(q.ctx, j, &d.Result); err != nil {
			return err
		}
		if j.Planned.lacksKeyOf(d.Err, q.columns) || q.isTrialConflict(d.Err) { // S10
			return q.fail(d, outdatedColumns())
		}
	}
	if outdated && d.Err == nil {
		d.Result = Result{AppendResult: engine.AppendResult{Err: changed(q.next - 1)}}
	}
	if j.Block != 0 && !j.EndsBlock && d.Err == nil {
		q.marks.set(j, d.Versions)
	}
	if j.DryRun {
		rows = nil
	}
	d.appends, d.seen = len(rows) > 0, q.next-1+replication.EntryID(len(rows))
	if err := q.flight.add(d); err != nil {
		return err
	}
	if !d.appends {
		q.maybeAnswerEarly(j, &d.answer)
		return nil
	}
	// Setting First makes the engine refuse all later appends once it has refused one. The append's timeout is at
	// least timeoutDefault, because a timeout here would end the claim for all sessions. The sender enforces a shorter
	// timeout by itself.
	req := engine.AppendRequest{Payloads: rows, First: q.next, Timeout: max(j.Timeout, timeoutDefault), Pause: j.Pause}
	if err := q.claim.Append(q.ctx, req, q.flight.callback()); err != nil {
		return q.flight.rollBack(err)
	}
	q.next = d.seen + 1
	return nil
}

// fail answers a request with a failure, and ends its pipe, so that the session's next request is not taken (S7).
func (q *sequencer) fail(d decision, failure error) error {
	d.Err = failure
	if err := q.flight.add(d); err != nil {
		return err
	}
	return q.endAfterFailure(d.inlet)
}

// endAfterFailure ends a pipe, and tells its sender to open the next one to this node again.
func (q *sequencer) endAfterFailure(in *inlet) error {
	if in.ended.Swap(true) {
		return nil
	}
	why := refusal(engine.KindNoQuorum, "Another append has failed, because of a fence, a privilege, outdated columns, or the archive.")
	why.Node = q.service.cfg.Self
	return q.flight.add(decision{inlet: in, refusal: why})
}
