package memory

import (
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// Limit bounds the memory that all sessions of a node keep together.
//
// work_mem is not enough for that. It bounds one operator of one statement, and thousands of operators may each use
// their full share. So a growing operator also checks the measured heap of the whole process, whatever the heap
// consists of. If the heap is too large, the operator that asks must spill or fail with 53200. Any goroutine may call
// a Limit.
type Limit struct {
	Bytes    int64
	Padding  int64         // bytes of Heap and Live that take no memory
	Heap     func() int64  // bytes, with garbage and stacks
	Live     func() int64  // the same without garbage, as of the last collection
	Collect  func()        // runs a garbage collection
	detached chan struct{} // holds a token for each abandoned computation: see RunDetached
	lender   *lender
	idle     idleStatements
	accounts sync.Map     // the open accounts, as keys of type *Account
	sessions atomic.Int64 // the number of open accounts
	sockets  atomic.Int64 // bytes that the kernel holds
	spared   atomic.Int64 // bytes of all Spares
	counted  atomic.Int64 // the bytes that all Roles count together
	reserved atomic.Int64 // for values that are being built
	built    atomic.Int64 // bytes of values since the last collection

	mu    sync.Mutex // guards freed, and increases of reserved
	freed time.Time
}

// NewLimit returns a limit of the given bytes. transit is the floor for large messages, which they can borrow even if
// the node is full. The floors of the other purposes are derived from it.
func NewLimit(bytes, transit int64) *Limit {
	l := &Limit{Bytes: bytes, Heap: heapBytes, Live: liveBytes, Collect: runtime.GC, detached: make(chan struct{}, maxDetached)}
	l.lender = newLender(l, transit)
	return l
}

func heapBytes() int64 { return withStacks("/memory/classes/heap/objects:bytes") }
func liveBytes() int64 { return withStacks("/gc/heap/live:bytes") }

func withStacks(metric string) int64 {
	sample := []metrics.Sample{{Name: metric}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64() + sample[1].Value.Uint64())
}

// held returns the live memory of the node. The figure is as old as the last collection, so it must not be used to
// admit memory. It is used to decide on spilling early or ending a session, because garbage, which may be half of the
// heap, justifies neither.
func (l *Limit) held() int64 { return l.sockets.Load() + l.Live() - l.Padding }

// Fits reports whether the node would stay below its limit after allocating the given number of bytes. A nil Limit is
// unlimited.
func (l *Limit) Fits(bytes int64) bool {
	if l == nil || l.taken()+bytes < l.Bytes {
		return true
	}
	l.collectGarbage(bytes)
	return l.taken()+bytes < l.Bytes
}

// Check returns an error if the node has reached its limit.
func (l *Limit) Check() error {
	if l.Fits(0) {
		return nil
	}
	return l.refusal()
}

// checkOverdraft fails if allocating the given bytes would exceed the limit by more than the margin. Unlike other
// refusals, this one does not permit an early garbage collection, because it takes hundreds of sessions to reach this
// state.
func (l *Limit) checkOverdraft(bytes int64) error {
	l.makeRoom(bytes - l.margin())
	if l.Fits(bytes - l.margin()) {
		return nil
	}
	return pgerror.Newf(pgerrcode.OutOfMemory, "out of memory").
		WithDetail("All sessions of this node together keep more than %d bytes.", l.Bytes).
		WithHint("Try again when other COPYs and transactions have ended, or start the node with a larger --memory.")
}

// NoteFreed lets the next garbage collection run without waiting for freeEvery. Call it after refusing or ending a
// statement or a session, whose memory will soon be garbage.
func (l *Limit) NoteFreed() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.freed = time.Time{}
}

func (l *Limit) refusal() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.refusalLocked()
}

func (l *Limit) refusalLocked() error {
	l.freed = time.Time{} // as in NoteFreed
	return pgerror.Newf(pgerrcode.OutOfMemory, "out of memory").
		WithDetail("All statements of this node together need more than %d bytes.", l.Bytes).
		WithHint("Narrow the range that is read, or ask again when others have ended.")
}

// freeEvery is the minimum interval between the collections that are forced when the limit is reached.
const freeEvery = time.Second

// collectGarbage forces a garbage collection. It does nothing if the last one was recent, and little can have become
// free since: no statement was refused, few values were built, and there are few spares. Concurrent callers wait for
// the collection.
func (l *Limit) collectGarbage(wanted int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.freed) >= freeEvery || l.built.Load() > l.margin() || l.hasSpares() {
		l.collectLocked(wanted)
	}
}

// makeRoom frees garbage and spills idle statements. Call it before a check whose refusal would fail a statement.
func (l *Limit) makeRoom(wanted int64) {
	lacking := func() int64 { return l.taken() + wanted - l.Bytes }
	if lacking() >= 0 {
		l.clearGarbage(wanted)
	}
	for spilled := true; spilled && lacking() >= 0; {
		spilled = l.idle.spill(nil, lacking()+l.margin())
		l.collectSpilled(wanted)
	}
}

// clearGarbage runs a garbage collection without waiting for freeEvery, if there was ample room for the wanted bytes
// after the last collection. In that case, the heap has probably filled with garbage only.
func (l *Limit) clearGarbage(wanted int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.taken()+wanted >= l.Bytes && l.held()+wanted+l.margin() < l.Bytes {
		l.collectLocked(wanted)
	}
}

// collectLocked runs a garbage collection. If that leaves no room for the wanted bytes plus the margin, it drops the
// spares too. With less room, the next collection would follow immediately.
func (l *Limit) collectLocked(wanted int64) {
	l.built.Store(0)
	l.idle.freed.Store(0)
	l.Collect()
	if l.hasSpares() && l.taken()+wanted+l.margin() >= l.Bytes {
		l.dropSpares()
		l.Collect()
	}
	l.freed = time.Now()
}
