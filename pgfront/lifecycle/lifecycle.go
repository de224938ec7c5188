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

// Lifecycle tracks what a session is doing, and whether it has to end. Other goroutines use its methods to cancel the
// session's statement, to end the session, and to list it.
type Lifecycle struct {
	conn     net.Conn
	ending   atomic.Bool // true if the field leaving or the field stopped is set
	turns    *turn.Taker // schedules all statements on the processors
	account  *memory.Account
	progress ProgressSignal // gets the reports of all statements
	// patience is cancelled by Stop and Expel. Until then, a session that is ending waits for the outcomes of its
	// appends.
	patience    context.Context
	endPatience context.CancelFunc

	mu     sync.Mutex // guards what follows
	scope  context.Context
	cancel context.CancelCauseFunc // cancels the context in the field scope
	busy   bool                    // a statement is running in the context scope
	// prepared means that parsing or planning has ended, and the statement may begin within the same message. Only
	// the session sets it.
	prepared bool
	resting  bool           // nothing is under way, and the session waits for a message
	awaiting int            // how many waits without a limit are under way
	leaving  bool           // the server shuts down: the session ends once it is resting
	stopped  bool           // the session ends now
	expelled *pgerror.Error // why the session was stopped, unless the server is shutting down
	status   Status         // for walle.sessions
}

// Status is what other sessions can see of a session.
type Status struct {
	Application string
	Statement   string // the running statement, or else the last one
	QueryID     uint64 // its fingerprint; 0 if it has none
	State       string // active, idle, idle in transaction …
	Since       time.Time
}

// Open initializes a new session's Lifecycle. The given Taker schedules the session's statements, and their memory is
// charged to the given account.
func (l *Lifecycle) Open(conn net.Conn, turns *turn.Taker, account *memory.Account) {
	l.conn, l.turns, l.account = conn, turns, account
	l.open()
}

// Close cancels the context of the statements. Call it after the last statement.
func (l *Lifecycle) Close() { l.cancel(nil) }

// Patience returns a context that is cancelled by Stop and Expel.
func (l *Lifecycle) Patience() context.Context { return l.patience }

// Progress returns the signal to which statements report their progress.
func (l *Lifecycle) Progress() *ProgressSignal { return &l.progress }

// SignalProgress enables the progress signal. Call it before the first statement.
func (l *Lifecycle) SignalProgress(notify func(messages []byte)) { l.progress.notify = notify }

func (l *Lifecycle) open() {
	l.patience, l.endPatience = context.WithCancel(context.Background())
	l.renewScope()
}

// renewScope creates the context in which statements run. The context is reused until a statement is cancelled.
func (l *Lifecycle) renewScope() {
	observed := progress.WithObserver(context.Background(), l.progress.Send)
	l.scope, l.cancel = context.WithCancelCause(turn.With(observed, l.turns))
}

// Begin records that a statement starts, and returns its context. The statement can be cancelled until End.
func (l *Lifecycle) Begin(text string, queryID uint64, now time.Time) context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.status.State, l.status.Statement, l.status.QueryID, l.status.Since = "active", text, queryID, now
	if l.prepared { // a cancellation during or after the preparing step applies to this statement
		l.prepared, l.busy = false, true
		return l.scope
	}
	return l.resumeLocked()
}

// Resume returns a context for work between statements. The work can be cancelled until End.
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

// End records that the statement has ended, and the state that the session is now in.
func (l *Lifecycle) End(state string) {
	l.mu.Lock()
	l.busy, l.status.State = false, state
	l.mu.Unlock()
}

// EndStep is End for work that precedes a statement within the same message, such as planning. A cancel request still
// applies to that statement, until EndMessage.
func (l *Lifecycle) EndStep(state string) {
	l.mu.Lock()
	l.prepared, l.busy, l.status.State = true, false, state
	l.mu.Unlock()
}

// EndMessage ends a message. If the message has only prepared a statement, a cancel request no longer applies to that
// statement.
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

// RunningFor returns how long the current statement has been running. It returns 0 if no statement is running, or if
// the statement is in a wait without a time limit.
func (l *Lifecycle) RunningFor() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.status.State != "active" || l.awaiting > 0 {
		return 0
	}
	return time.Since(l.status.Since)
}

// Seen returns the status that walle.sessions shows.
func (l *Lifecycle) Seen() Status {
	l.mu.Lock()
	defer l.mu.Unlock()
	status := l.status
	if l.busy && l.account.Waits() {
		status.State = waitsForMemory
	}
	return status
}

// SetApplication changes the name of the client's program, as other sessions see it.
func (l *Lifecycle) SetApplication(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.status.Application = clip(name)
}

// Shorten truncates the stored text of the last statement, so that an idle session does not keep a long query in
// memory.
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

// Expel makes the session end now. The client gets the given error as the reason.
func (l *Lifecycle) Expel(why *pgerror.Error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.expelled == nil {
		// Otherwise a client that does not read would block the session in a write for ever, and the session's claims
		// would keep being renewed.
		time.AfterFunc(EndTimeout, func() { l.conn.Close() })
	}
	l.expelled = why
	l.endPatience()
	l.stopLocked()
}

// Farewell returns the error that the client gets when its session is stopped.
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

// Leave makes the session end as soon as it is idle. A session in a wait without a time limit is stopped at once.
func (l *Lifecycle) Leave() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leaving = true
	l.ending.Store(true)
	if l.resting || l.awaiting > 0 {
		l.stopLocked()
	}
}

// Await records that a wait without a time limit begins. The caller must call end when the wait is over.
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

// Rest records that the session waits for a message, and reports whether the session has to end instead. If toCommit is
// set, the session has an open transaction, so it does not count as idle.
func (l *Lifecycle) Rest(toCommit bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.resting = !toCommit
	return l.stopped || l.leaving && l.resting
}

// Wake records that a message has arrived, and reports whether the session has to end.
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

// IsEnding reports whether Leave, Stop or Expel was called. It takes no lock.
func (l *Lifecycle) IsEnding() bool { return l.ending.Load() }

// Turns returns the session's handle in the scheduler that shares out the processors.
func (l *Lifecycle) Turns() *turn.Taker { return l.turns }

// SetReadDeadline sets the connection's read deadline, unless the session is stopped. In that case Stop has already set
// a deadline, which must remain.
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

// waitsForMemory is the state of a session that waits to borrow memory from the node's budget.
const waitsForMemory = "waiting for memory"
