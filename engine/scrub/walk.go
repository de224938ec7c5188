package scrub

import (
	"errors"
	"fmt"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Run is the result of a check of consecutive committed entries of one replica.
type Run struct {
	First, Last replication.EntryID
	State       RunState
	Chain       replication.Chain // RunWhole: the chain of Last
	Bytes       int64             // RunWhole: size of the data
	Err         error             // RunDamaged: what is wrong with First
}

// RunState says whether the entries of a run are as they were appended.
type RunState uint8

const (
	RunWhole   RunState = iota + 1 // every checksum, and the chain, are correct
	RunGap                         // the replica knows that they are missing, and fetches them
	RunDamaged                     // they cannot be read, or differ from what was written
)

func (s RunState) String() string {
	switch s {
	case RunWhole:
		return "ok"
	case RunGap:
		return "gap"
	case RunDamaged:
		return "damaged"
	}
	return fmt.Sprintf("state %d", uint8(s))
}

// walk checks the committed entries of this node's replica, in order: each entry against
// its checksum, and all of them against the chain. It asks no other node.
type walk struct {
	storage  node.Storage
	stream   replication.StreamID
	progress *node.Progress
	next     replication.EntryID // the next entry to check
	// prev is the position of the entry before next. known is false if that entry could not be read. The next entry
	// is then checked only against its own checksum.
	prev  replication.Position
	known bool
	other replication.Chain // if prev's chain was wrong: the value that it should have had

	unloadable bool // Load has found damage: see state
}

// limit bounds one step of a walk.
type limit struct {
	to     replication.EntryID // the last entry to check
	border replication.EntryID // the step does not cross a multiple of border; 0 is no border
	bytes  int64
}

// newWalk starts at entry from, or at the replica's first entry if that is higher.
func (v *Verifier) newWalk(id replication.StreamID, from replication.EntryID) (*walk, error) {
	p, ok := v.cfg.Node.Progress(id)
	if !ok {
		return nil, ErrNoReplica
	}
	w := &walk{storage: v.cfg.Storage, stream: id, progress: p, next: max(from, 1)}
	if before, ok := w.entry(w.next - 1); ok && w.next > p.First() {
		w.prev, w.known = before, true
	}
	return w, nil
}

// step checks the next entries. ok is false if no committed ones are left up to l.to.
func (w *walk) step(l limit) (r Run, ok bool, err error) {
	for {
		if w.progress.Gone() {
			return Run{}, false, ErrNoReplica
		}
		// The commit is read before the gaps: see Progress.publish.
		commit, gaps := w.progress.Commit(), w.progress.Gaps()
		if err := w.enter(w.progress.First()); err != nil {
			return Run{}, false, err
		}
		to := min(l.to, commit)
		if l.border > 0 {
			to = min(to, w.next+(l.border-1)-(w.next-1)%l.border)
		}
		if w.next > to {
			return Run{}, false, w.end()
		}
		if g, ok := gapAt(gaps, w.next); ok {
			return w.pass(g, to), true, nil
		}
		r, err := w.read(node.ScanRequest{Stream: w.stream, From: w.next, To: to, Scrub: true}, gaps, l.bytes)
		if !errors.Is(err, errMoved) {
			return r, err == nil, err
		}
	}
}

// end returns an error if the replica still cannot be loaded.
func (w *walk) end() (err error) {
	if w.unloadable {
		_, _, err = w.storage.Load(w.stream)
	}
	return err
}

// errMoved means that the replica on disk is newer than its published progress.
var errMoved = errors.New("the replica has moved")

// gapAt returns the gap that contains entry id.
func gapAt(gaps []replication.Gap, id replication.EntryID) (replication.Gap, bool) {
	for _, g := range gaps {
		if g.Lo <= id && id <= g.Hi {
			return g, true
		}
	}
	return replication.Gap{}, false
}

// enter moves the walk up to the replica's first entry, if w.next is below that entry. It also loads the position of
// the entry that precedes the first entry.
func (w *walk) enter(first replication.EntryID) error {
	if w.next > first || w.next == first && w.known {
		return nil
	}
	w.next, w.known = first, false
	state, err := w.state()
	if err != nil {
		return err
	}
	// It may have been trimmed further meanwhile.
	if state.Base.ID+1 == first {
		w.prev, w.known = state.Base, true
	}
	return nil
}

// state loads the replica's state from the disk. That fails if its last entry is damaged. The walk then goes on with
// what the running replica knows, so that the entry is reported and repaired before a restart.
func (w *walk) state() (replication.State, error) {
	loaded, ok, err := w.storage.Load(w.stream)
	switch {
	case errors.Is(err, node.ErrDamaged):
		w.unloadable = true
		return replication.State{First: w.progress.First(), Gaps: w.progress.Gaps()}, nil
	case err != nil:
		return replication.State{}, err
	case !ok && w.progress.Gone():
		return replication.State{}, ErrNoReplica
	case !ok: // nothing has been written yet
		return replication.State{First: 1}, nil
	}
	return loaded.State, nil
}

// pass skips a gap, but goes no further than the entry with the id to.
func (w *walk) pass(g replication.Gap, to replication.EntryID) Run {
	r := Run{First: w.next, Last: min(g.Hi, to), State: RunGap}
	w.next, w.known = r.Last+1, r.Last == g.Hi && g.HiChain != 0
	w.prev, w.other = replication.Position{ID: g.Hi, Chain: g.HiChain}, 0
	return r
}

// read checks the entries of run up to the first gap. It stops before the first damaged
// entry, unless that is the next one.
func (w *walk) read(run node.ScanRequest, gaps []replication.Gap, bytes int64) (Run, error) {
	run = run.WithoutGaps(gaps)
	r := Run{First: run.From, State: RunWhole}
	scan := w.storage.Scan(run)
	for r.Bytes < bytes && scan.Next() && scan.Entry().ID == w.next {
		e := scan.Entry()
		if c := w.prev.Chain.Next(e.Sum); w.known && c != e.Chain && (w.other == 0 || w.other.Next(e.Sum) != e.Chain) {
			if r.Last == 0 {
				r = w.chainMismatch(e, c)
			}
			return r, scan.Close()
		}
		w.prev, w.known, w.other, w.next = e.Position(), true, 0, e.ID+1
		r.Last, r.Chain = e.ID, e.Chain
		r.Bytes += int64(e.Size())
	}
	err := scan.Err()
	if cerr := scan.Close(); err == nil {
		err = cerr
	}
	if r.Last != 0 { // the next step continues from here
		return r, nil
	}
	return w.unreadable(run.To, err)
}

// chainMismatch returns the run for an entry whose data match its checksum, but whose chain differs from the expected
// chain.
func (w *walk) chainMismatch(e *replication.Entry, want replication.Chain) Run {
	w.prev, w.other, w.next = e.Position(), want, e.ID+1
	return Run{First: e.ID, Last: e.ID, State: RunDamaged, Err: &store.CorruptError{Stream: w.stream, Entry: e.ID,
		Err: fmt.Errorf("chain is %016x, but %016x follows from the entries before", uint64(e.Chain), uint64(want))}}
}

// maxDamagedRun limits the length of a run of damaged entries.
const maxDamagedRun = 4096

// unreadable returns the run of entries that cannot be read, starting with the next one.
// cause is the scan's error; nil if the entries are just missing.
func (w *walk) unreadable(to replication.EntryID, cause error) (Run, error) {
	if cause == nil {
		cause = &store.MissingError{Stream: w.stream, Entry: w.next}
	} else if !errors.Is(cause, node.ErrDamaged) {
		return Run{}, cause
	}
	r := Run{First: w.next, Last: w.beforeIntact(w.next, w.lastUnreadable(to)), State: RunDamaged, Err: cause}
	// Entries that were trimmed or repaired meanwhile, or that became a gap, are not damaged.
	state, err := w.state()
	if err != nil {
		return Run{}, err
	}
	if err := w.enter(state.First); err != nil {
		return Run{}, err
	}
	if g, ok := gapAt(state.Gaps, w.next); ok {
		return w.pass(g, to), nil
	}
	if w.next != r.First || r.Last < r.First {
		return Run{}, errMoved
	}
	w.next, w.known = r.Last+1, false
	return r, nil
}

// lastUnreadable returns the last entry of the damage that begins at w.next, or w.next-1 if that entry has become
// readable. It starts well above and searches downwards for the lowest readable entry, because each read that meets a
// damaged block is expensive.
func (w *walk) lastUnreadable(to replication.EntryID) replication.EntryID {
	for ahead := replication.EntryID(64); ; ahead *= 8 {
		high := min(to, w.next+ahead, w.next+maxDamagedRun-1)
		if low := w.lowest(high); low <= high {
			last := max(low-1, w.next)
			if _, ok := w.entry(last); ok { // a descending scan of the store may also fail one entry early
				last--
			}
			return last
		}
		if high < w.next+ahead {
			return high
		}
	}
}

// beforeIntact shortens the damaged run first..last so that it contains no intact entry. The replica will treat the
// whole run as a gap, and no longer serve its entries. Other members may have lost an entry that is intact here, and
// could then not fetch it. beforeIntact stops looking at a damaged block, where each try is expensive.
func (w *walk) beforeIntact(first, last replication.EntryID) replication.EntryID {
	for id := first + 1; id <= last; id++ {
		at, ok, err := node.FirstPosition(w.storage.Scan(node.ScanRequest{Stream: w.stream, From: id, To: last}))
		if ok {
			return at.ID - 1
		}
		if corrupt, ok := errors.AsType[*store.CorruptError](err); !ok || corrupt.InBlock() {
			break
		}
	}
	return last
}

// lowest returns the lowest entry, not below w.next, from which all entries up to high can be read; high+1 if high
// cannot be read.
func (w *walk) lowest(high replication.EntryID) replication.EntryID {
	scan := w.storage.Scan(node.ScanRequest{Stream: w.stream, From: w.next, To: high, Descending: true})
	low := high + 1
	for scan.Next() && scan.Entry().ID == low-1 {
		low--
	}
	scan.Close() // its error is known already
	return low
}

// entry returns the position of a stored entry; ok is false if it cannot be read.
func (w *walk) entry(id replication.EntryID) (at replication.Position, ok bool) {
	scan := w.storage.Scan(node.ScanRequest{Stream: w.stream, From: id, To: id})
	if ok = scan.Next(); ok {
		at = scan.Entry().Position()
	}
	return at, scan.Close() == nil && ok
}
