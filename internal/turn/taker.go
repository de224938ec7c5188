package turn

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// grace is how long a statement may compute without a turn. If the previous statement of the session exceeded the
// grace, the next statement gets no grace: only its first call of Step returns without a turn. Otherwise hundreds of
// sessions that repeat a scan would fill all processors with their grace.
const grace = 2 * time.Millisecond

// herd is how many statements may wait for their first turn before new statements lose their grace too. A thousand
// scans that begin at once would otherwise compute for two seconds without a turn.
const herd = 32

// Taker takes the turns of one session. Any goroutine may call it, and a nil Taker takes none. Within its grace, a
// statement takes no lock of the node.
type Taker struct {
	scheduler  *Scheduler
	role       Role
	background bool         // see NewBackgroundTaker
	until      atomic.Int64 // the time from which Step has to do more than read the clock
	begun      atomic.Bool  // Step was called since Rest

	mu        sync.Mutex // guards what follows
	computing bool
	since     time.Duration // when computing was set
	spent     time.Duration // how long the statement had computed before the time in the field since
	earlier   time.Duration // how long all earlier statements have computed
	afterLong bool          // the previous statement has exceeded the grace
	hadTurn   bool
	ticket    *ticket // nil without a turn
}

// NewTaker returns the taker for a session of a role.
func (s *Scheduler) NewTaker(role Role) *Taker { return &Taker{scheduler: s, role: role} }

// NewBackgroundTaker returns the taker for work that the node does for a role, such as building an index. The
// taker queues like a new statement each time, because the same goroutine has work for other roles, and must not
// wait behind fifty scans.
func (s *Scheduler) NewBackgroundTaker(role Role) *Taker {
	return &Taker{scheduler: s, role: role, background: true}
}

type takerKey struct{}

// With returns a context whose work takes the turns of t, or none if t is nil.
func With(ctx context.Context, t *Taker) context.Context {
	return context.WithValue(ctx, takerKey{}, t)
}

// Of returns the taker of a context, or nil.
func Of(ctx context.Context) *Taker {
	t, _ := ctx.Value(takerKey{}).(*Taker)
	return t
}

// Step returns when the work of ctx may go on computing, or ctx has ended. Call it about every 10 to 500 µs.
func Step(ctx context.Context) {
	if t := Of(ctx); t != nil {
		if now := t.scheduler.now(); int64(now) >= t.until.Load() && ctx.Err() == nil {
			t.proceed(ctx, now)
		}
	}
}

// LongStep is like Step. Call it before a computation that may take long, and that neither blocks nor calls Step.
func LongStep(ctx context.Context) {
	t := Of(ctx)
	if t == nil {
		return
	}
	if !t.begun.Load() {
		Step(ctx) // uses up the free step
	}
	Step(ctx)
	if held := t.held(); held != nil {
		t.scheduler.extend(held)
	}
}

// Take waits for a turn at once, without a grace. It is for work that is short, but arrives by the thousand.
func (t *Taker) Take(ctx context.Context) {
	t.mu.Lock()
	t.afterLong = true
	t.mu.Unlock()
	t.begun.Store(true)
	t.proceed(ctx, t.scheduler.now())
}

// Counter calls Step for a loop whose rounds are too short to read the clock each time.
type Counter uint

// Tick counts a round.
func (c *Counter) Tick(ctx context.Context) {
	*c++
	if *c%128 == 0 {
		Step(ctx)
	}
}

func (t *Taker) held() *ticket {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ticket
}

// proceed lets the statement continue within its grace, or else waits for the next turn.
func (t *Taker) proceed(ctx context.Context, now time.Duration) {
	next := t.lineUp(now)
	if next == nil {
		return
	}
	select {
	case <-next.granted:
	case <-ctx.Done():
		t.scheduler.exchange(next, nil)
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ticket = next
	t.computeLocked(t.scheduler.now(), length)
}

// lineUp returns the ticket to wait for, or nil if the statement needs none yet.
func (t *Taker) lineUp(now time.Duration) *ticket {
	t.mu.Lock()
	defer t.mu.Unlock()
	ended := t.stopLocked(now)
	free := grace - t.spent
	if t.afterLong || t.hadTurn || t.scheduler.waiting.firsts.Load() > herd {
		free = 0
	}
	if isFirst := !t.begun.Swap(true); isFirst || free > 0 {
		t.computeLocked(now, free)
		return nil
	}
	next := &ticket{role: t.role, first: !t.hadTurn || t.background, granted: make(chan struct{})}
	t.hadTurn = true
	t.scheduler.exchange(ended, next)
	return next
}

func (t *Taker) computeLocked(now, allowed time.Duration) {
	t.computing, t.since = true, now
	t.until.Store(int64(now + allowed))
}

// stopLocked stops counting time, and returns the ticket to give back, if there is one.
func (t *Taker) stopLocked(now time.Duration) (ended *ticket) {
	if t.computing {
		t.spent += now - t.since
	}
	ended, t.ticket, t.computing = t.ticket, nil, false
	t.until.Store(0)
	return ended
}

// Pause gives the turn back before a wait within a statement. The wait does not count as computing.
func (t *Taker) Pause() {
	if t == nil || !t.begun.Load() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if ended := t.stopLocked(t.scheduler.now()); ended != nil {
		t.scheduler.exchange(ended, nil)
	}
}

// Rest is like Pause, for work that is done: a statement has ended, or a follower has caught up. The next Step counts
// as the start of a new statement.
func (t *Taker) Rest() {
	if t == nil || !t.begun.Load() {
		return
	}
	t.Pause()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.earlier += t.spent
	t.afterLong, t.spent, t.hadTurn = t.spent > grace, 0, false
	t.begun.Store(false)
}

// Computed returns for how long all work of t has computed, without its pauses and its waits for turns.
func (t *Taker) Computed() time.Duration {
	if t == nil {
		return 0
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.computing {
		return t.earlier + t.spent + t.scheduler.now() - t.since
	}
	return t.earlier + t.spent
}
