package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// State is a deterministic state machine. Apply, Snapshot, Restore, Fetch, Sync and the function passed to
// [Replica.Update] never run at the same time, and must not wait for the Replica. Your own reads do run beside them, as do
// Checkpoint and Release, and need your own lock.
//
// The log is trimmed only if the state has Snapshot, which copies it into the log, or Checkpoint, which keeps it elsewhere.
type State struct {
	// Applied is the position of a state that has survived a restart: the last one that Apply, Restore, Fetch or the
	// commit of Update gave it. Store it atomically with the state. Neither needs to be synced, since an older state with
	// its older position is as good, unless checkpoints rely on this copy: see Sync. The zero Position means that the state
	// is empty: to begin with existing data, use [Client.Import].
	Applied Position

	// Apply applies a committed command, which is yours to keep. It is called on every instance, in the order of the log.
	// On the leader, Propose returns the result, so that is the place for a refusal, such as a failed compare-and-swap.
	// An error stops this replica.
	Apply func(at Position, command []byte) (result any, err error)

	// Snapshot captures the state, for example by cloning it or by opening a read transaction. Commands wait meanwhile.
	// Then write is called once, while commands go on, and may write any amount.
	Snapshot func() (write func(io.Writer) error, err error)

	// Restore replaces the whole state with a snapshot, when the entries that this instance needs have been trimmed. Read
	// r to io.EOF before you make the result durable, because the hash is checked at the end. If r fails, return its
	// error; Restore may then be called again. After ErrRebuild the position is zero, r is empty, and the state must
	// become empty. Reads may run meanwhile, so switch to the new state in one step.
	Restore func(at Position, r io.Reader) error

	// Checkpoint makes the state durable somewhere that outlives this instance, such as an object store or the disks of
	// other instances. It returns the position of the saved state, which is at or a later one, and a reference of at most
	// 64 KiB for Fetch. The log keeps only that reference, so the commands before it survive only in your copy.
	//
	// If Checkpoint is set, the leader calls it in place of Snapshot, while commands go on. ctx ends with the leadership.
	// After an error nothing is trimmed, and it is called again. It may be called twice for one position, and must not
	// damage the first copy then. An incremental checkpoint must heed [FromScratch].
	Checkpoint func(ctx context.Context, at Position) (saved Position, reference []byte, err error)

	// Fetch replaces the whole state with the checkpoint of position at, when the entries that this instance needs have
	// been trimmed. It stores at with the state, and returns it. It may load a later state instead, such as another
	// instance's, and then stores and returns the position of that. Switch to the new state in one step. Without
	// Sync, a state that other instances may fetch from must be durable when Fetch returns.
	//
	// After an error or an earlier position, Fetch is called again: with the newest reference and, if that keeps failing,
	// also with earlier ones. A position that the log has never had stops the replica with ErrDiverged.
	Fetch func(ctx context.Context, at Position, reference []byte) (loaded Position, err error)

	// Release tells the leader, after a trim, that the log no longer needs any checkpoint of its stream whose Entry is
	// less than that of before. A backup may still need them. A call that fails or is missed is made up for by the next.
	// Release may be nil.
	Release func(ctx context.Context, before Position) error

	// Sync makes this instance's state and position durable. Set it if the checkpoints are the instances' own disks: each
	// may become the last copy of the trimmed commands. It is called for a state that starts with a position, after each
	// Fetch, and at each checkpoint of another instance. The replica waits for it, so one that is ready, or has returned
	// from [Replica.Sync], has every checkpoint up to its position on its disk. An error stops this replica.
	Sync func() error
}

func (s State) saves() bool { return s.Snapshot != nil || s.Checkpoint != nil }
func (s State) loads() bool { return s.Restore != nil || s.Fetch != nil }

func (s State) check() error {
	switch {
	case s.Apply == nil:
		return errors.New("State.Apply is nil")
	case s.Snapshot != nil && s.Restore == nil:
		return errors.New("State.Snapshot needs State.Restore")
	case s.Checkpoint != nil && s.Fetch == nil:
		return errors.New("State.Checkpoint needs State.Fetch")
	}
	return nil
}

// The first byte of each entry says what it is. These bytes never occur in UTF-8, so other programs' text is noticed.
// They are a stored format: see docs/internals/client.md.
const (
	kindCommand         = 0xf8 // a whole command
	kindFirstPart       = 0xf9 // of a large command, whose parts follow each other directly
	kindMiddlePart      = 0xfa
	kindLastPart        = 0xfb
	kindSnapshot        = 0xfc // a part of a snapshot, an anchor, or the mark of a checkpoint
	kindSnapshotEnd     = 0xfd
	kindImport          = 0xfe // begins an import
	kindImportReference = 0xff // begins the import of a checkpoint
)

// partBytes is the size of the parts of large commands and of snapshots.
const partBytes = 256 << 10

// frame returns the entries of a command.
func frame(command []byte) [][]byte {
	entry := func(kind byte, data []byte) []byte {
		return append(append(make([]byte, 0, 1+len(data)), kind), data...)
	}
	if len(command) <= partBytes {
		return [][]byte{entry(kindCommand, command)}
	}
	var entries [][]byte
	for kind := byte(kindFirstPart); len(command) > partBytes; kind = kindMiddlePart {
		entries, command = append(entries, entry(kind, command[:partBytes])), command[partBytes:]
	}
	return append(entries, entry(kindLastPart, command))
}

// machine feeds the entries of a log to a State.
type machine struct {
	stream      stream
	fingerprint int64

	mu        sync.Mutex // held while a function of the state runs; guards the next block
	state     State
	at        Position  // of the last entry that was consumed
	applied   Position  // of the last command, or of a later snapshot
	known     Position  // the last one that the state was given; it lacks the anchors that applied has
	appliedAt time.Time // when the last command was applied
	partial   []byte    // the parts so far of a large command
	invalid   bool      // the state must be rebuilt
	previous  mark      // see lastButOne
	resumed   bool      // the state has come with its position, so it may have passed a snapshot unseen
	captured  uint64    // the ID of the last snapshot of this very state

	broken atomic.Pointer[stateError] // Apply or Sync has failed, perhaps halfway; set under mu

	snapshot  atomic.Pointer[mark]         // the last one that was seen, or nil; set under mu
	doubted   atomic.Uint64                // the ID of a checkpoint that another instance has failed to fetch
	unfetched atomic.Pointer[fetchFailure] // of the newest checkpoint; nil once that is fetched or replaced

	reached  atomic.Int64 // at.Entry, or -1 if the state is unusable; for those who must not wait for the state
	progress event        // reached has changed
	logged   tally        // the commands since the last snapshot
	spanned  atomic.Int64 // bytes of commands between the last two checkpoints
	markedAt atomic.Int64 // when the last mark was appended, in Unix microseconds; zero if that is unknown
	tail     atomic.Int64 // the last entry that is known to be in the log
	imported atomic.Int64 // the entry of an imported snapshot that the machine has met in the log
}

// raise sets v to at least n.
func raise(v *atomic.Int64, n int64) {
	for old := v.Load(); old < n && !v.CompareAndSwap(old, n); old = v.Load() {
	}
}

// lag is how many of the known entries the state lacks.
func (m *machine) lag() int64 { return max(m.tail.Load()-max(m.reached.Load(), 0), 0) }

// lastApplied is the position that a snapshot would get.
func (m *machine) lastApplied() Position {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.applied
}

// lastSeen is the last mark that the machine has met; zero if there is none.
func (m *machine) lastSeen() mark {
	if last := m.snapshot.Load(); last != nil {
		return *last
	}
	return mark{}
}

// isLastInDoubt reports whether any instance has failed to fetch the last checkpoint. The doubt outlasts that instance's
// announcements, since a full disk refuses those just when the leader wants to trim most.
func (m *machine) isLastInDoubt() bool {
	last := m.lastSeen()
	return m.unfetched.Load() != nil || (last.isCheckpoint() && last.ID == m.doubted.Load())
}

// lastButOne is the mark before the last, if the machine has met it. Marks at one position count as one, since they may
// refer to the same data.
func (m *machine) lastButOne() mark {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.previous
}

func (m *machine) sinceLastCommand() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Since(m.appliedAt)
}

// tieTo names the stream whose entries the machine gets. It precedes all other calls.
func (m *machine) tieTo(fingerprint int64) error {
	m.fingerprint, m.at.Stream = fingerprint, cmp.Or(m.at.Stream, fingerprint)
	m.known, m.resumed = m.at, m.at.Entry > 0
	if !m.resumed {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.syncLocked() // the last process may have died between a Fetch and its Sync
}

// syncLocked calls State.Sync. A failure is final: the next call might succeed without the writes that this one has lost.
func (m *machine) syncLocked() error {
	if m.state.Sync == nil {
		return nil
	}
	if err := m.state.Sync(); err != nil {
		return m.breakLocked(stateError{"sync the state", err})
	}
	return nil
}

func (m *machine) breakLocked(failure stateError) error {
	m.broken.Store(&failure)
	m.withdrawLocked()
	return failure
}

// position is where reading continues.
func (m *machine) position() Position {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.at
}

// await waits until the state contains an entry.
func (m *machine) await(ctx context.Context, entry int64) error {
	return m.progress.await(ctx, func() bool { return m.reached.Load() >= entry })
}

func (m *machine) publishLocked() {
	m.reached.Store(m.at.Entry)
	m.progress.notify()
}

// withdrawLocked makes Sync wait until the state is published again.
func (m *machine) withdrawLocked() { m.reached.Store(-1) }

// consume takes the next entry. If that completes a command, it returns the result of Apply. The leader's own entries
// have no time.
func (m *machine) consume(at Position, appended time.Time, data []byte) (result any, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	raise(&m.tail, at.Entry)
	command, complete, err := m.decodeLocked(data)
	if err == nil && !complete && isMark(data) {
		err = m.noteSnapshotLocked(data, cmp.Or(appended, time.Now()))
	}
	if err == errImported || isStateError(err) {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%w: entry %d of stream %q %v", ErrCorrupt, at.Entry, string(m.stream), err)
	}
	if complete {
		if result, err = m.state.Apply(at, command); err != nil {
			return nil, m.breakLocked(stateError{fmt.Sprintf("apply entry %d", at.Entry), err})
		}
		m.appliedLocked(at, len(command))
	}
	m.at = at
	m.publishLocked()
	return result, nil
}

func (m *machine) appliedLocked(at Position, size int) {
	m.at, m.applied, m.known, m.partial, m.appliedAt = at, at, at, nil, time.Now()
	m.logged.add(at.Entry, int64(size)+entryOverhead)
}

// decodeLocked drops the parts of a large command if anything else follows them: its leader has given up, or died.
func (m *machine) decodeLocked(data []byte) (command []byte, complete bool, err error) {
	if len(data) == 0 || data[0] < kindCommand || (data[0] == kindImportReference && len(data) > 1) {
		return nil, false, errors.New("was not written by Replicate")
	}
	kind, body, before := data[0], data[1:], m.partial
	m.partial = nil
	switch kind {
	case kindCommand:
		return body, true, nil
	case kindFirstPart:
		m.partial = append([]byte{}, body...)
	case kindMiddlePart, kindLastPart:
		if before == nil {
			return nil, false, errors.New("continues a command that has not begun")
		}
		m.partial = append(before, body...)
		return m.partial, kind == kindLastPart, nil
	}
	return nil, false, nil
}

// errImported says that the state must be restored, like one whose next entries were trimmed.
var errImported = fmt.Errorf("%w: the log begins with imported data", ErrTrimmed)

// noteSnapshotLocked takes a mark. A snapshot that no command precedes has data from elsewhere.
func (m *machine) noteSnapshotLocked(data []byte, appended time.Time) error {
	end, err := decodeMark(data)
	if err != nil {
		return err
	}
	if m.applied.Entry == 0 && end.Entry > 0 {
		m.imported.Store(end.Entry)
		if end.ID != m.captured {
			return errImported
		}
	}
	if end.Entry > m.applied.Entry {
		m.applied = Position{m.fingerprint, end.Entry, end.Term}
	}
	if last := m.lastSeen(); end.Entry > last.Entry {
		m.previous = last
	}
	m.snapshot.Store(&end)
	m.markedAt.Store(appended.UnixMicro())
	if f := m.unfetched.Load(); f != nil && end.ID != f.mark.ID && end.Entry >= f.mark.Entry {
		m.unfetched.Store(nil)
	}
	if !end.isCheckpoint() {
		m.logged.drop(forever) // or a busy log would get one copy of the state after the other
		return nil
	}
	m.spanned.Store(m.logged.drop(end.Entry))
	if end.ID == m.captured {
		return nil
	}
	return m.syncLocked()
}

// restore replaces the state, which then is at the given position. The zero position empties it.
func (m *machine) restore(at Position, r io.Reader) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.state.Restore == nil {
		return fmt.Errorf("the state of stream %q must be restored, but State.Restore is nil", string(m.stream))
	}
	m.withdrawLocked()
	err := m.state.Restore(at, r)
	if _, unread := io.Copy(io.Discard, r); unread != nil { // this explains a failure of Restore, too
		return unread
	}
	if err != nil {
		return stateError{fmt.Sprintf("restore the snapshot of entry %d", at.Entry), err}
	}
	at.Stream = m.fingerprint
	m.replacedLocked(at)
	m.publishLocked()
	return nil
}

func (m *machine) replacedLocked(at Position) {
	m.at, m.applied, m.known, m.partial, m.invalid = at, at, at, nil, false
	m.logged.drop(forever)
}

// resetIfInvalid empties a state that an Update has left invalid.
func (m *machine) resetIfInvalid() (reset bool, err error) {
	m.mu.Lock()
	invalid := m.invalid
	m.mu.Unlock()
	if !invalid {
		return false, nil
	}
	return true, m.restore(Position{}, strings.NewReader(""))
}

// stateError is the failure of one of the user's functions. It stops the replica, whatever it wraps.
type stateError struct {
	op  string
	err error
}

func (e stateError) Error() string { return e.op + ": " + e.err.Error() }
func (e stateError) Unwrap() error { return e.err }

func isStateError(err error) bool {
	_, ok := errors.AsType[stateError](err)
	return ok
}
