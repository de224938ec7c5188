package sequencer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// sender holds the unanswered requests of all of this node's sessions for one stream, and keeps them in their order
// of arrival. There is one sender per node and stream, so the sessions share one pipe and their requests travel in
// batches.
//
// A request starts in waiting. It moves to sent when it enters the pipe, and usually leaves from there with its
// answer. If the sequencer sets the request aside, it moves to aside. If the pipe breaks, it moves to doubt, where the
// log is searched for it (doubt.go). From there it may move to overdue, to wait for a late answer (overdue.go). If the
// sequencer turns out not to have taken the request, it returns to waiting.
//
// While a pipe is ready, the goroutine of a session puts its request into the pipe directly. The sender's own
// goroutine only opens pipes and watches them (route.go).
type sender struct {
	service *Service
	stream  replication.StreamID
	wake    chan struct{} // signals that the pipe is no longer empty, if asleep is set

	mu      sync.Mutex // guards what follows, and the sender's pipes and requests
	pipe    *pipe      // nil while there is none that is ready
	doubt   *doubt     // nil while no request is in doubt
	overdue overdueRequests
	aside   asideRequests
	sent    fifo[*request]
	waiting []*request
	bytes   int           // the total size of the requests in the five lists above
	room    chan struct{} // closed when bytes falls; nil while no session waits for that
	timer   *time.Timer   // calls expire
	due     time.Time     // when the timer fires; zero if it is not set
	why     *engine.Error // why there is no pipe; may be nil
	ring    func()        // the latest Request.Ring
	asleep  bool          // the sender's goroutine is waiting for a signal on wake
	started bool          // the sender's goroutine has been started
	retired bool          // the goroutine has ended, and the service has forgotten the sender
}

var (
	errRetired = errors.New("the sender has ended")
	errWaited  = errors.New("the sender had no room")
)

// add accepts a request. If the sender is at its limit of bytes, add waits until some are released, and returns
// errWaited so that the caller tries again.
func (d *sender) add(ctx context.Context, r *request) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.awaitRoomLocked(ctx, r.session); err != nil {
		return err
	}
	if d.retired {
		return errRetired
	}
	if !d.started {
		if d.started = d.service.enter(); !d.started {
			return refusal(engine.KindShuttingDown, "")
		}
		go d.run()
	}
	now := time.Now()
	r.deadline = now.Add(r.Timeout)
	d.expireAtLocked(r.deadline)
	d.bytes += r.bytes
	if r.Ring != nil {
		d.ring = r.Ring
	}
	d.waiting = append(d.waiting, r)
	d.sendLocked(now)
	return nil
}

// awaitRoomLocked releases the mutex while it waits. A request is admitted whenever the sender is below its limit,
// even if the request then exceeds it. Otherwise small requests could keep a large one waiting for ever.
func (d *sender) awaitRoomLocked(ctx context.Context, s *Session) error {
	if limit := d.service.cfg.PipeBytes; d.bytes-d.aside.bytes >= limit || !d.aside.hasRoom(s, limit) {
		if d.room == nil {
			d.room = make(chan struct{})
		}
		room := d.room
		d.mu.Unlock()
		select {
		case <-room:
		case <-ctx.Done():
		}
		d.mu.Lock()
		if ctx.Err() != nil {
			return &engine.Error{Kind: engine.KindCancelled, Err: context.Cause(ctx)}
		}
		return errWaited
	}
	return nil
}

// sendLocked puts the waiting requests into the pipe. It holds them back while the pipe is silent, because they would
// be in doubt too if the pipe broke. It also holds them back while any request is in doubt, or a request of the same
// session is overdue.
func (d *sender) sendLocked(now time.Time) {
	p := d.pipe
	if p == nil || p.drainingLocked() || len(d.waiting) == 0 || d.doubt != nil {
		return
	}
	if d.sent.len() == 0 {
		p.heard = now
	} else if now.Sub(p.heard) > p.lease/4 {
		return
	}
	version := d.service.cfg.Catalog.Snapshot().Version()
	held := d.waiting[:0]
	for _, r := range d.waiting {
		switch {
		case d.overdue.sessions[r.session]:
			held = append(held, r)
		case r.absentFrom != nil && r.absentFrom.recovered != p.recovered:
			d.dropLocked(r, unknown("The stream was recovered during the append."))
		case r.behind():
			d.dropLocked(r, behind())
		default:
			r.after = max(p.seen, replication.EntryID(p.announced.Load()))
			d.putLocked(r, version)
		}
	}
	clear(d.waiting[len(held):])
	d.waiting = held
}

// putLocked puts a request into the pipe. The parameter version is the version of this node's catalog.
func (d *sender) putLocked(r *request, version replication.EntryID) {
	d.sent.push(r)
	d.pipe.requests++
	d.pipe.link.put(&r.Request, version)
	if d.asleep {
		d.asleep = false
		signal(d.wake)
	}
}

// dropLocked fails a request that is in no list any more.
func (d *sender) dropLocked(r *request, why *engine.Error) {
	r.fail(why)
	d.releaseLocked(r)
}

func (d *sender) releaseLocked(r *request) {
	d.bytes -= r.bytes
	d.signalRoomLocked()
}

func (d *sender) signalRoomLocked() {
	if d.room != nil {
		close(d.room)
		d.room = nil
	}
}

// refuseLocked fails each waiting request for which the function reason returns an error. It also fails each waiting
// request that follows a failed request of the same session.
func (d *sender) refuseLocked(reason func(*request) *engine.Error) {
	d.waiting = slices.DeleteFunc(d.waiting, func(r *request) bool {
		why := reason(r)
		if why == nil && r.behind() {
			why = behind()
		}
		if why != nil {
			d.dropLocked(r, why)
		}
		return why != nil
	})
}

// refuse is refuseLocked for a caller without the mutex.
func (d *sender) refuse(reason func(*request) *engine.Error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.refuseLocked(reason)
}

// giveUp fails all requests. There must be no pipe.
func (d *sender) giveUp(why *engine.Error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.giveUpLocked(why)
}

func (d *sender) giveUpLocked(why *engine.Error) {
	d.leaveUnknownLocked(everyRequest)
	for _, o := range d.overdue.list {
		o.pipe.ended = true
	}
	d.settleOverdueLocked()
	d.refuseLocked(func(*request) *engine.Error { return why })
}

// expireAtLocked makes sure that expire runs no later than at.
func (d *sender) expireAtLocked(at time.Time) {
	if !d.due.IsZero() && !at.Before(d.due) {
		return
	}
	d.due = at
	if d.timer == nil {
		d.timer = time.AfterFunc(time.Until(at), d.expire)
	} else {
		d.timer.Reset(time.Until(at))
	}
}

// expire fails the requests that have timed out. Such requests remain in sent, because answers are matched with
// requests by their order.
func (d *sender) expire() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.due = time.Time{}
	const detail = "The stream's sequencer has not answered in time."
	isOver := func(r *request) bool {
		return d.passedLocked(r.deadline) && d.passedLocked(d.pipe.advanced.Add(r.Timeout))
	}
	for _, ticket := range d.aside.tickets() {
		if isOver(d.aside.byTicket[ticket]) {
			d.dropLocked(d.aside.remove(ticket), unknown(detail))
		}
	}
	for _, r := range d.sent.all() {
		if r.done != nil && isOver(r) {
			r.fail(unknown(detail))
		}
	}
	d.leaveUnknownLocked(func(r *request) bool { return d.passedLocked(r.deadline) })
	d.settleOverdueLocked()
	d.expireWaitingLocked()
	d.sendLocked(time.Now()) // the doubt may have ended
}

// passedLocked reports whether a deadline has passed. If it has not, passedLocked makes sure that expire runs again at
// that deadline or earlier.
func (d *sender) passedLocked(deadline time.Time) bool {
	if time.Until(deadline) <= 0 {
		return true
	}
	d.expireAtLocked(deadline)
	return false
}

func (d *sender) expireWaitingLocked() {
	d.refuseLocked(func(r *request) *engine.Error {
		if !d.passedLocked(r.deadline) {
			return nil
		}
		why := cmp.Or(d.why, &engine.Error{})
		return &engine.Error{Kind: engine.KindNoQuorum, Err: why.Err,
			Detail: cmp.Or(why.Detail, "The stream's sequencer has not been ready in time."),
			Hint:   "Nothing was appended. Try again, here or on another node."}
	})
}

// retire ends the sender unless requests wait, and reports whether it has ended. There must be no pipe.
func (d *sender) retire() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.service.closing.Err() != nil {
		d.giveUpLocked(refusal(engine.KindShuttingDown, ""))
	}
	// Drop the requests whose clients have gone. They may have no timeout that would remove them.
	d.leaveUnknownLocked((*request).behind)
	d.refuseLocked(func(*request) *engine.Error { return nil })
	if len(d.waiting) > 0 || d.doubt != nil || len(d.overdue.list) > 0 {
		return false
	}
	d.retired = true
	d.timer.Stop()
	d.service.mu.Lock()
	defer d.service.mu.Unlock()
	delete(d.service.senders, d.stream)
	return true
}
