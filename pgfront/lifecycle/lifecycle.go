package lifecycle

import (
	"cmp"
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
)

// Lifecycle is what a session does at the moment, and whether it has to end. Other goroutines
// cancel the session's statement, end the session and list it through its methods.
type Lifecycle struct {
	conn     net.Conn
	ending   atomic.Bool // leaving or stopped is set
	turns    *turn.Taker // of all statements
	account  *memory.Account
	progress ProgressSignal // gets the reports of all statements
	// patience ends with stop and expel. Until then, a session that leaves waits for the outcomes of its appends.
	patience    context.Context
	endPatience context.CancelFunc

	mu       sync.Mutex // guards what follows
	scope    context.Context
	cancel   context.CancelCauseFunc // of scope
	busy     bool                    // a statement runs in scope
	prepared bool                    // a step has ended, and its statement may begin in the same message; only the session sets it
	resting  bool                    // nothing is under way, and the session waits for a message
	awaiting int                     // how many waits without a limit are under way
	leaving  bool                    // the server shuts down: the session ends once it is resting
	stopped  bool                    // the session ends now
	expelled *pgerror.Error          // why, if that is not the server's shutdown
	status   Status                  // for walle.sessions
}

// Status is what others see of a session.
type Status struct {
	Application string
	Statement   string // the running one, or the last one
	QueryID     uint64 // its fingerprint; 0 if it has none
	State       string // active, idle, idle in transaction …
	Since       time.Time
}

// Open prepares a new session's lifecycle. Its statements take these turns, and count their memory in that account.
func (l *Lifecycle) Open(conn net.Conn, turns *turn.Taker, account *memory.Account) {
	l.conn, l.turns, l.account = conn, turns, account
	l.open()
}

// Close ends the context of the statements, after the last one.
func (l *Lifecycle) Close() { l.cancel(nil) }

// Patience ends with Stop and Expel.
func (l *Lifecycle) Patience() context.Context { return l.patience }

// Progress gets the reports of all statements.
func (l *Lifecycle) Progress() *ProgressSignal { return &l.progress }

// SignalProgress turns that signal on, before the first statement.
func (l *Lifecycle) SignalProgress(notify func(messages []byte)) { l.progress.notify = notify }

func (l *Lifecycle) open() {
	l.patience, l.endPatience = context.WithCancel(context.Background())
	l.renewScope()
}

// renewScope makes the context that statements run in, until one is cancelled.
func (l *Lifecycle) renewScope() {
	observed := progress.WithObserver(context.Background(), l.progress.Send)
	l.scope, l.cancel = context.WithCancelCause(turn.With(observed, l.turns))
}

// Begin says that a statement with this text starts. Until end, its context can be cancelled.
func (l *Lifecycle) Begin(text string, queryID uint64, now time.Time) context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.status.State, l.status.Statement, l.status.QueryID, l.status.Since = "active", text, queryID, now
	if l.prepared { // a cancellation during the step, or since, is for this statement
		l.prepared, l.busy = false, true
		return l.scope
	}
	return l.resumeLocked()
}

// Resume returns a context for work between statements. Until end, it can be cancelled.
func (l *Lifecycle) Resume() context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.resumeLocked()
}

func (l *Lifecycle) resumeLocked() context.Context {
	if l.scope.Err() != nil && !l.stopped {
		l.renewScope()
	}
	l.prepared, l.busy = false, true
	return l.scope
}

// End says that the statement has ended, and which state the session is in.
func (l *Lifecycle) End(state string) {
	l.mu.Lock()
	l.busy, l.status.State = false, state
	l.mu.Unlock()
}

// EndStep is end for what precedes a statement of the same message, such as its planning. That statement can still be
// cancelled, until EndMessage.
func (l *Lifecycle) EndStep(state string) {
	l.mu.Lock()
	l.prepared, l.busy, l.status.State = true, false, state
	l.mu.Unlock()
}

// EndMessage says that a statement that the message has only prepared does not begin now.
func (l *Lifecycle) EndMessage() {
	if l.prepared {
		l.mu.Lock()
		l.prepared = false
		l.mu.Unlock()
	}
}

// Running is the context of the running statement.
func (l *Lifecycle) Running() context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.busy {
		return l.scope
	}
	return context.Background()
}

// RunningFor returns for how long the statement has run; 0 if there is none, or it waits without a limit.
func (l *Lifecycle) RunningFor() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.status.State != "active" || l.awaiting > 0 {
		return 0
	}
	return time.Since(l.status.Since)
}

// Seen is what walle.sessions shows.
func (l *Lifecycle) Seen() Status {
	l.mu.Lock()
	defer l.mu.Unlock()
	status := l.status
	if l.busy && l.account.Waits() {
		status.State = waitsForMemory
	}
	return status
}

// SetApplication changes the name of the client's program that others see.
func (l *Lifecycle) SetApplication(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.status.Application = clip(name)
}

// Shorten keeps only the beginning of the last statement, so that an idle session does not keep a long query alive.
func (l *Lifecycle) Shorten() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.status.Statement = strings.Clone(clip(l.status.Statement))
}

// Interrupt cancels the running statement, and reports whether there is one.
func (l *Lifecycle) Interrupt(cause *pgerror.Error) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.busy || l.prepared {
		l.cancel(cause)
	}
	return l.busy
}

// Stop makes the session end now.
func (l *Lifecycle) Stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endPatience()
	l.stopLocked()
}

// Expel makes the session end now, for a reason of its own.
func (l *Lifecycle) Expel(why *pgerror.Error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.expelled == nil {
		// A client that does not read would keep the session in a write, and its claims renewed, for ever.
		time.AfterFunc(EndTimeout, func() { l.conn.Close() })
	}
	l.expelled = why
	l.endPatience()
	l.stopLocked()
}

// Farewell is what the client is told when the session has been stopped.
func (l *Lifecycle) Farewell() *pgerror.Error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return cmp.Or(l.expelled, failure.ErrShutdown)
}

func (l *Lifecycle) stopLocked() {
	l.stopped = true
	l.ending.Store(true)
	l.cancel(cmp.Or(l.expelled, failure.ErrShutdown))
	// This wakes a session that waits for a message. It fails if the client has gone.
	_ = l.conn.SetReadDeadline(time.Unix(1, 0))
}

// Leave makes the session end once it has nothing under way. It does not wait for what may
// never come.
func (l *Lifecycle) Leave() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leaving = true
	l.ending.Store(true)
	if l.resting || l.awaiting > 0 {
		l.stopLocked()
	}
}

// Await says that a wait without a limit begins, and returns what ends it.
func (l *Lifecycle) Await() (end func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.awaiting++
	if l.leaving {
		l.stopLocked()
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.awaiting--
	}
}

// Rest says that the session waits for a message, and reports whether it has to end instead.
// With something to commit, the session does not count as resting.
func (l *Lifecycle) Rest(toCommit bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.resting = !toCommit
	return l.stopped || l.leaving && l.resting
}

// Wake ends the rest, and reports whether the session has to end.
func (l *Lifecycle) Wake() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.resting = false
	return l.stopped
}

func (l *Lifecycle) IsStopped() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.stopped
}

// IsEnding reports whether Leave or Stop was called. It takes no lock.
func (l *Lifecycle) IsEnding() bool { return l.ending.Load() }

// Turns returns the session's place among those that take turns at the processors.
func (l *Lifecycle) Turns() *turn.Taker { return l.turns }

// SetReadDeadline moves the deadline of reads, unless stop has set one to end the session.
func (l *Lifecycle) SetReadDeadline(t time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stopped {
		return nil
	}
	return l.conn.SetReadDeadline(t)
}

// EndTimeout is how long sessions may take to end once their statements are cancelled.
const EndTimeout = 2 * time.Second

// clip shortens a text that other sessions can see.
func clip(text string) string {
	const most = 4 << 10
	if len(text) > most {
		return strings.ToValidUTF8(text[:most], "") + "…"
	}
	return text
}

// waitsForMemory is the state of a session that waits for a loan.
const waitsForMemory = "waiting for memory"
