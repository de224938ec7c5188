package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/internal/statelog"
)

// Command is a committed command of [Replica.Call].
type Command struct {
	Name     string
	Data     []byte   // yours to keep
	Position Position // the position of its last entry
	// Time is that entry's appended_at, in UTC. It is the same on every instance, so use it in place of time.Now.
	Time time.Time
}

// State is a deterministic state machine. Commands, Apply, Snapshot, Restore, Fetch, Sync and the function passed to
// [Replica.Update] never run at the same time, and must not wait for the Replica. Your own reads do run beside them, as do
// Checkpoint and Release, and need your own lock.
//
// The log is trimmed only if the state has Snapshot, which copies it into the log, or Checkpoint, which keeps it elsewhere.
type State struct {
	// Applied is the position of a state that has survived a restart: the last one that a command, Restore, Fetch or
	// the commit of Update gave it. Store it atomically with the state. Neither the position nor the state needs to be
	// synced, because the replica can also continue from an older state with its older position. The exception is a
	// copy of the state on which checkpoints rely: see Sync. The zero Position means that the state is empty: to begin
	// with existing data, use [Client.Import].
	Applied Position

	// Commands has a function for each name. It is called on every instance, in the order of the log. On the leader, Call
	// returns the result, so that is the place for a refusal, such as a failed compare-and-swap. An error stops this replica,
	// unless it is one of [Requests.Do].
	//
	// A name has up to 64 ASCII letters, digits and characters of "_-.:/", and all together take at most 4 KiB. A new name
	// works after [Replica.Upgrade]. Never remove a name, and never change what it does: add one such as "reserve.2". A name
	// whose function is nil stands for a new format of snapshots or of Update: see [Replica.Enabled].
	Commands map[string]func(Command) (result any, err error)

	// Apply is like a function of Commands, for the commands of Propose and Update, which have no names. It may be nil if the
	// log has none. Nothing tells the replica that Apply does not know a command of a later version, so Apply must return an
	// error then: any result would lose the command with the next snapshot.
	Apply func(at Position, command []byte) (result any, err error)

	// Snapshot captures the state, for example by cloning it or by opening a read transaction. Commands wait meanwhile.
	// Then write is called once, while commands go on, and may write any amount.
	Snapshot func() (write func(io.Writer) error, err error)

	// Restore replaces the whole state with a snapshot, when the entries that this instance needs have been trimmed. Read
	// r to io.EOF before you make the result durable, because the hash is checked at the end. If r fails, return its
	// error; Restore may then be called again. After ErrRebuild the position is zero, r is empty, and the state must
	// become empty. Reads may run meanwhile, so switch to the new state in one step.
	Restore func(at Position, r io.Reader) error

	// Checkpoint makes the state durable somewhere that outlives this instance, such as an object store or the disks
	// of other instances. It returns the position of the saved state, which must not precede the parameter at. It also
	// returns a reference of at most 64 KiB for Fetch. The log keeps only that reference, so the commands before it
	// survive only in your copy.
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
	// less than before.Entry. A backup may still need them. A call that fails or is missed is made up for by the next.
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
	case s.Apply == nil && len(s.Commands) == 0:
		return errors.New("State.Commands is empty, and State.Apply is nil")
	case s.Snapshot != nil && s.Restore == nil:
		return errors.New("State.Snapshot needs State.Restore")
	case s.Checkpoint != nil && s.Fetch == nil:
		return errors.New("State.Checkpoint needs State.Fetch")
	}
	return s.names().check()
}

// machine feeds the entries of a log to a State. Not every entry is a command: a large command is split into
// several entries, and the log also holds the parts of snapshots, marks, anchors and the entries that enable
// names. The machine reassembles the commands, notes the other entries, and tracks how far the state has got.
//
// That is why it has several positions. After the entries "40 command, 41 anchor, 42 part, 43 mark (entry 41)", at
// is 43, applied is 41, and known is 40.
type machine struct {
	stream      stream
	fingerprint int64
	vocabulary  vocabulary

	mu      sync.Mutex // held while a callback of State runs; guards the next block
	state   State
	at      Position // the position of the last entry that was consumed
	applied Position // the position of the last command, or of a later snapshot
	// The last position that the state was given; unlike applied, it is never an anchor that the state has not
	// seen.
	known     Position
	appliedAt time.Time // when the last command was applied
	partial   *Command  // the parts so far of a large command
	invalid   bool      // the state must be rebuilt
	previous  mark      // see lastButOne
	resumed   bool      // the state came with its own position, so it may be past a snapshot that it has not seen
	captured  uint64    // the ID of the last snapshot that was taken from this instance's state

	broken atomic.Pointer[stateError] // a command or State.Sync has failed, perhaps halfway; set under mu

	snapshot atomic.Pointer[mark] // the last mark that was seen, or nil; set under mu
	doubted  atomic.Uint64        // the ID of a checkpoint that another instance has failed to fetch
	// The failure to fetch the newest checkpoint; nil once that is fetched or replaced.
	unfetched atomic.Pointer[fetchFailure]

	reached  atomic.Int64 // at.Entry, or -1 if the state is unusable; it can be read without mu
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

// isLastInDoubt reports whether any instance has failed to fetch the last checkpoint. The doubt outlasts that
// instance's announcements, because a full disk refuses announcements at the very time when the leader most needs to
// trim.
func (m *machine) isLastInDoubt() bool {
	last := m.lastSeen()
	return m.unfetched.Load() != nil || (last.isCheckpoint() && last.ID == m.doubted.Load())
}

// lastButOne returns the mark before the last one, if the machine has seen it. Marks at the same position count as
// one, because they may refer to the same data.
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

// tieTo binds the machine to the stream with this fingerprint. It must be called before any other method.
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

// consume takes the next entry. If that completes a command, it returns the command's result.
func (m *machine) consume(at Position, appended time.Time, data []byte) (result any, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	raise(&m.tail, at.Entry)
	e := statelog.Parse(data)
	command, complete, err := m.decodeLocked(e)
	if err == nil && e.Names != nil {
		err = m.vocabulary.learn(m.stream, e.Names)
	}
	if err == nil && e.Kind.IsMark() {
		err = m.noteSnapshotLocked(e, appended)
	}
	if err == errImported || isStateError(err) {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%w: entry %d of stream %q %v", ErrCorrupt, at.Entry, string(m.stream), err)
	}
	if complete {
		command.Position, command.Time = at, appended.UTC()
		if result, err = m.applyLocked(command); err != nil {
			return nil, m.breakLocked(stateError{fmt.Sprintf("apply entry %d", at.Entry), err})
		}
		m.appliedLocked(at, len(command.Data))
	}
	m.at = at
	m.publishLocked()
	return result, nil
}

// applyLocked calls the function of a command. It turns an error of Requests.Do into a result of type refusal, so that
// the replica goes on.
func (m *machine) applyLocked(c Command) (result any, err error) {
	switch apply := m.state.Commands[c.Name]; {
	case apply != nil:
		result, err = apply(c)
	case m.vocabulary.knowsAll:
		err = ErrNotEmpty
	case c.Name != "":
		err = fmt.Errorf("%w: State.Commands has no function for %q", ErrOutdated, c.Name)
	case m.state.Apply == nil:
		err = errors.New("its command has no name, and State.Apply is nil: keep Apply while the log has such commands")
	default:
		result, err = m.state.Apply(c.Position, c.Data)
	}
	if isRefusedRequest(err) {
		return refusal{err}, nil
	}
	return result, err
}

func (m *machine) appliedLocked(at Position, size int) {
	m.at, m.applied, m.known, m.partial, m.appliedAt = at, at, at, nil, time.Now()
	m.logged.add(at.Entry, int64(size)+entryOverhead)
}

// decodeLocked returns the command that e completes, if any. It drops the collected parts of a large command if
// any other entry follows them, because their leader has given up or died.
func (m *machine) decodeLocked(e statelog.Entry) (command Command, complete bool, err error) {
	before := m.partial
	m.partial = nil
	switch e.Kind {
	case statelog.Foreign:
		return Command{}, false, errors.New("was not written by Replicate")
	case statelog.Command:
		return Command{Name: e.Name, Data: e.Body}, true, nil
	case statelog.FirstPart:
		m.partial = &Command{Name: e.Name, Data: slices.Clone(e.Body)}
	case statelog.MiddlePart, statelog.LastPart:
		if before == nil {
			return Command{}, false, errors.New("continues a command that has not begun")
		}
		before.Data, m.partial = append(before.Data, e.Body...), before
		return *before, e.Kind == statelog.LastPart, nil
	}
	return Command{}, false, nil
}

// errImported says that the state must be restored, like one whose next entries were trimmed.
var errImported = fmt.Errorf("%w: the log begins with imported data", ErrTrimmed)

// noteSnapshotLocked processes a mark. If no command precedes the snapshot, its data were imported, and the state
// must be restored from it.
func (m *machine) noteSnapshotLocked(e statelog.Entry, appended time.Time) error {
	end, err := decodeMark(e)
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
		m.logged.drop(forever) // otherwise a busy log would get one snapshot right after another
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

// stateError is the failure of a callback of State, or the lack of an enabled name in State.Commands. It stops the
// replica, whatever it wraps.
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
