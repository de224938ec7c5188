package pgfront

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
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
)

// lifecycle is what a session does at the moment, and whether it has to end. Other goroutines
// cancel the session's statement, end the session and list it through its methods.
type lifecycle struct {
	conn     net.Conn
	ending   atomic.Bool // leaving or stopped is set
	turns    *turn.Taker // of all statements
	account  *memory.Account
	progress progressSignal // gets the reports of all statements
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
	status   sessionStatus           // for walle.sessions
}

// sessionStatus is what others see of a session.
type sessionStatus struct {
	application string
	statement   string // the running one, or the last one
	queryID     uint64 // its fingerprint; 0 if it has none
	state       string // active, idle, idle in transaction …
	since       time.Time
}

// openFor prepares a new session's lifecycle. Its statements take these turns, and count their memory in that account.
func (l *lifecycle) openFor(conn net.Conn, turns *turn.Taker, account *memory.Account) {
	l.conn, l.turns, l.account = conn, turns, account
	l.open()
}

// close ends the context of the statements, after the last one.
func (l *lifecycle) close() { l.cancel(nil) }

// Patience ends with stop and expel.
func (l *lifecycle) Patience() context.Context { return l.patience }

// Progress gets the reports of all statements.
func (l *lifecycle) Progress() *progressSignal { return &l.progress }

// signalProgress turns that signal on, before the first statement.
func (l *lifecycle) signalProgress(notify func(messages []byte)) { l.progress.notify = notify }

func (l *lifecycle) open() {
	l.patience, l.endPatience = context.WithCancel(context.Background())
	l.renewScope()
}

// renewScope makes the context that statements run in, until one is cancelled.
func (l *lifecycle) renewScope() {
	observed := progress.WithObserver(context.Background(), l.progress.send)
	l.scope, l.cancel = context.WithCancelCause(turn.With(observed, l.turns))
}

// begin says that a statement with this text starts. Until end, its context can be cancelled.
func (l *lifecycle) begin(text string, queryID uint64, now time.Time) context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.status.state, l.status.statement, l.status.queryID, l.status.since = "active", text, queryID, now
	if l.prepared { // a cancellation during the step, or since, is for this statement
		l.prepared, l.busy = false, true
		return l.scope
	}
	return l.resumeLocked()
}

// resume returns a context for work between statements. Until end, it can be cancelled.
func (l *lifecycle) resume() context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.resumeLocked()
}

func (l *lifecycle) resumeLocked() context.Context {
	if l.scope.Err() != nil && !l.stopped {
		l.renewScope()
	}
	l.prepared, l.busy = false, true
	return l.scope
}

// end says that the statement has ended, and which state the session is in.
func (l *lifecycle) end(state string) {
	l.mu.Lock()
	l.busy, l.status.state = false, state
	l.mu.Unlock()
}

// endStep is end for what precedes a statement of the same message, such as its planning. That statement can still be
// cancelled, until endMessage.
func (l *lifecycle) endStep(state string) {
	l.mu.Lock()
	l.prepared, l.busy, l.status.state = true, false, state
	l.mu.Unlock()
}

// endMessage says that a statement that the message has only prepared does not begin now.
func (l *lifecycle) endMessage() {
	if l.prepared {
		l.mu.Lock()
		l.prepared = false
		l.mu.Unlock()
	}
}

// running is the context of the running statement.
func (l *lifecycle) running() context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.busy {
		return l.scope
	}
	return context.Background()
}

// runningFor returns for how long the statement has run; 0 if there is none, or it waits without a limit.
func (l *lifecycle) runningFor() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.status.state != "active" || l.awaiting > 0 {
		return 0
	}
	return time.Since(l.status.since)
}

// seen is what walle.sessions shows.
func (l *lifecycle) seen() sessionStatus {
	l.mu.Lock()
	defer l.mu.Unlock()
	status := l.status
	if l.busy && l.account.Waits() {
		status.state = waitsForMemory
	}
	return status
}

// setApplication changes the name of the client's program that others see.
func (l *lifecycle) setApplication(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.status.application = clip(name)
}

// shorten keeps only the beginning of the last statement, so that an idle session does not keep a long query alive.
func (l *lifecycle) shorten() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.status.statement = strings.Clone(clip(l.status.statement))
}

// interrupt cancels the running statement, and reports whether there is one.
func (l *lifecycle) interrupt(cause *pgerror.Error) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.busy || l.prepared {
		l.cancel(cause)
	}
	return l.busy
}

// stop makes the session end now.
func (l *lifecycle) stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endPatience()
	l.stopLocked()
}

// expel makes the session end now, for a reason of its own.
func (l *lifecycle) expel(why *pgerror.Error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.expelled == nil {
		// A client that does not read would keep the session in a write, and its claims renewed, for ever.
		time.AfterFunc(endTimeout, func() { l.conn.Close() })
	}
	l.expelled = why
	l.endPatience()
	l.stopLocked()
}

// farewell is what the client is told when the session has been stopped.
func (l *lifecycle) farewell() *pgerror.Error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return cmp.Or(l.expelled, errShutdown)
}

func (l *lifecycle) stopLocked() {
	l.stopped = true
	l.ending.Store(true)
	l.cancel(cmp.Or(l.expelled, errShutdown))
	// This wakes a session that waits for a message. It fails if the client has gone.
	_ = l.conn.SetReadDeadline(time.Unix(1, 0))
}

// leave makes the session end once it has nothing under way. It does not wait for what may
// never come.
func (l *lifecycle) leave() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leaving = true
	l.ending.Store(true)
	if l.resting || l.awaiting > 0 {
		l.stopLocked()
	}
}

// await says that a wait without a limit begins, and returns what ends it.
func (l *lifecycle) await() (end func()) {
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

// rest says that the session waits for a message, and reports whether it has to end instead.
// With something to commit, the session does not count as resting.
func (l *lifecycle) rest(toCommit bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.resting = !toCommit
	return l.stopped || l.leaving && l.resting
}

// wake ends the rest, and reports whether the session has to end.
func (l *lifecycle) wake() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.resting = false
	return l.stopped
}

func (l *lifecycle) isStopped() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.stopped
}

// isEnding reports whether leave or stop was called. It takes no lock.
func (l *lifecycle) isEnding() bool { return l.ending.Load() }

// Turns returns the session's place among those that take turns at the processors.
func (l *lifecycle) Turns() *turn.Taker { return l.turns }

// setReadDeadline moves the deadline of reads, unless stop has set one to end the session.
func (l *lifecycle) setReadDeadline(t time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stopped {
		return nil
	}
	return l.conn.SetReadDeadline(t)
}

// endTimeout is how long sessions may take to end once their statements are cancelled.
const endTimeout = 2 * time.Second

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
