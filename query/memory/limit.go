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

// Limit is the account of a node. It bounds what all sessions keep together. work_mem bounds one operator of
// one statement; there may be thousands, and each may have its full share. So operators that grow
// ask for the heap of the whole process, whatever it is made of, and the one that asks when there
// is too much of it ends with 53200. Any goroutine may call it.
type Limit struct {
	Bytes    int64
	Padding  int64         // bytes of Heap and Live that take no memory
	Heap     func() int64  // bytes, with garbage and stacks
	Live     func() int64  // the same without garbage, as the last collection has found it
	Collect  func()        // gets rid of the garbage
	detached chan struct{} // has one for each computation that was left behind: see RunDetached
	lender   *lender
	idle     idleStatements
	accounts sync.Map     // of open *Account
	sessions atomic.Int64 // how many those are
	sockets  atomic.Int64 // bytes that the kernel holds
	spared   atomic.Int64 // bytes of all Spares
	counted  atomic.Int64 // by all Roles together
	reserved atomic.Int64 // for values that are being built
	built    atomic.Int64 // bytes of values since the last collection

	mu    sync.Mutex // guards freed, and increases of reserved
	freed time.Time
}

// NewLimit returns an account of so many bytes. Large messages can borrow transit bytes even when it is used up; the
// floors of the other purposes follow from that.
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

// held is what the node really holds. It lags, so it cannot admit memory. But garbage may be half of the heap, and is no
// reason to spill early or to end a session.
func (l *Limit) held() int64 { return l.sockets.Load() + l.Live() - l.Padding }

// Fits tells whether so many bytes more would stay below the bound. A nil Limit has none.
func (l *Limit) Fits(bytes int64) bool {
	if l == nil || l.taken()+bytes < l.Bytes {
		return true
	}
	l.collectGarbage(bytes)
	return l.taken()+bytes < l.Bytes
}

// Check fails if there is too much on the heap to keep more.
func (l *Limit) Check() error {
	if l.Fits(0) {
		return nil
	}
	return l.refusal()
}

// checkOverdraft fails if so many bytes more would take the node beyond its limit by more than the margin. Its refusal does
// not ask for a collection, because it takes hundreds of sessions to get there.
func (l *Limit) checkOverdraft(bytes int64) error {
	l.makeRoom(bytes - l.margin())
	if l.Fits(bytes - l.margin()) {
		return nil
	}
	return pgerror.Newf(pgerrcode.OutOfMemory, "out of memory").
		WithDetail("All sessions of this node together keep more than %d bytes.", l.Bytes).
		WithHint("Try again when other COPYs and transactions have ended, or start the node with a larger --memory.")
}

// NoteFreed allows the next collection at once: what is refused or ended now is garbage soon, and room for others.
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

// freeEvery is how often garbage is collected at most because the bound is reached.
const freeEvery = time.Second

// collectGarbage frees the garbage, unless that was done just before, and since then no statement was refused and few
// values were built. Other callers wait meanwhile.
func (l *Limit) collectGarbage(wanted int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.freed) >= freeEvery || l.built.Load() > l.margin() || l.hasSpares() {
		l.collectLocked(wanted)
	}
}

// makeRoom precedes a question whose refusal would fail a statement. It frees garbage, and spills idle statements.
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

// clearGarbage does not wait for freeEvery if the wanted bytes had ample room at the last collection, because then
// garbage is probably all that is in their way.
func (l *Limit) clearGarbage(wanted int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.taken()+wanted >= l.Bytes && l.held()+wanted+l.margin() < l.Bytes {
		l.collectLocked(wanted)
	}
}

// collectLocked drops the spares too, if the garbage has not made room for the wanted bytes and a margin. With
// less, the next collection would follow at once.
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
