package node

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/walle-log/walle/replication"
)

// Progress says how much of one stream's log the replica on this node holds. The stream's owner
// publishes it, and any goroutine may read it without waiting for the owner. It may be behind
// the replica, never ahead: every entry that it shows as committed can be scanned, except for
// the gaps.
type Progress struct {
	first, commit, flush, tail atomic.Uint64
	intact                     atomic.Uint64 // 0 for a copy that is set aside
	tailAt                     atomic.Int64
	gaps                       atomic.Pointer[[]replication.Gap]
	standing                   atomic.Pointer[replication.Standing]
	gone, full, saving         atomic.Bool

	waited  atomic.Bool   // changed has been handed out since the last change
	mu      sync.Mutex    // guards what follows
	changed chan struct{} // nil while no reader waits
	after   func()        // see AfterChange

	audience audience

	stateChanges uint64
	stateChanged chan struct{} // nil while no reader waits
}

// First is the lowest entry kept.
func (p *Progress) First() replication.EntryID { return replication.EntryID(p.first.Load()) }

// Intact returns the lowest entry from which the storage holds only entries of the committed log, even if they are
// trimmed. It is at most First. Below Intact, the storage may still hold entries that were never committed, and is
// about to delete them.
func (p *Progress) Intact() replication.EntryID {
	return cmp.Or(replication.EntryID(p.intact.Load()), p.First())
}

// Commit is the last entry that is known to be committed and is durable here, except for the
// Gaps. Read it before Gaps.
func (p *Progress) Commit() replication.EntryID { return replication.EntryID(p.commit.Load()) }

// Flush is the last entry that is durable here.
func (p *Progress) Flush() replication.EntryID { return replication.EntryID(p.flush.Load()) }

// Tail is the last entry received. It may not be durable yet.
func (p *Progress) Tail() replication.EntryID { return replication.EntryID(p.tail.Load()) }

// TailAt is the AppendedAt of the entry at Tail; 0 if it is not known.
func (p *Progress) TailAt() int64 { return p.tailAt.Load() }

// Standing returns the replica's Standing. Read it before Flush, so that Flush is at least as new.
func (p *Progress) Standing() replication.Standing {
	if s := p.standing.Load(); s != nil {
		return *s
	}
	return replication.Standing{}
}

// AwaitsDisk reports whether the replica has entries or a state, such as a promise, that are not durable yet.
func (p *Progress) AwaitsDisk() bool { return p.Tail() > p.Flush() || p.saving.Load() }

func (p *Progress) setSaving(saving bool) {
	if p.saving.Swap(saving) != saving {
		p.wakeWaiters()
	}
}

// Gaps returns the committed entries that are missing here, in ascending order. The caller must
// not change the slice.
func (p *Progress) Gaps() []replication.Gap {
	if g := p.gaps.Load(); g != nil {
		return *g
	}
	return nil
}

// Edition identifies a version of a replica's committed entries. It stays equal for as long as those entries do not
// change, apart from appends and trims. A replica replaces a committed entry only to repair it, which first opens a
// gap and so changes the edition. A recovery makes a new replica, with a new edition.
type Edition struct {
	replica *Progress
	gaps    *[]replication.Gap
}

// Edition returns the current edition. Read it before Commit and Gaps.
func (p *Progress) Edition() Edition { return Edition{p, p.gaps.Load()} }

// Gone reports whether the replica has left this node: it was unhosted, or the node has closed.
func (p *Progress) Gone() bool { return p.gone.Load() }

// Full reports whether the replica gets no new entries, because its disk is nearly full.
func (p *Progress) Full() bool { return p.full.Load() }

func (p *Progress) setFull(full bool) {
	if p.full.Swap(full) != full {
		p.wakeWaiters()
	}
}

// Changed is closed at the next change. To miss no change, take the channel first, then look,
// then wait. The caller counts as a reader: see BeginRead.
func (p *Progress) Changed() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.noteReaderLocked()
	if p.changed == nil {
		p.changed = make(chan struct{})
		p.waited.Store(true)
	}
	return p.changed
}

// StateVersion returns a version number above 0, and a channel that is closed when the version changes. It changes
// when the replica writes its state, as for a promise, the beginning of a term or a release. It changes again when
// that write is durable. Appends do not change it.
func (p *Progress) StateVersion() (version uint64, changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stateChanged == nil {
		p.stateChanged = make(chan struct{})
	}
	return p.stateChanges + 1, p.stateChanged
}

func (p *Progress) changeState() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stateChanges++
	if p.stateChanged != nil {
		close(p.stateChanged)
		p.stateChanged = nil
	}
}

// AfterChange is like Changed, for a reader that watches too many replicas to have a goroutine for each. f is called
// once, at the next change, and replaces the function of any earlier call. The stream's owner calls f, so f must
// return at once.
func (p *Progress) AfterChange(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.after = f
	p.waited.Store(true)
}

// The type reached is the part of a replica's state that is published.
type reached struct {
	first, commit, flush, tail replication.EntryID
	tailAt                     int64
	gaps                       []replication.Gap
}

// publish shows r to readers. Only the stream's owner calls it.
//
// The order matters for a reader that reads Commit first and Gaps second. A replica that jumps
// from 100 to 900 must show the gap 101..899 before it shows the commit 900. Otherwise the
// reader would take the missing entries for trimmed ones. When a gap closes, its entries are
// already stored.
func (p *Progress) publish(r reached) {
	if p.tailAt.Load() != r.tailAt { // a store is a memory barrier, and most steps change nothing
		p.tailAt.Store(r.tailAt)
	}
	changed := false
	if gaps := p.Gaps(); !slices.Equal(gaps, r.gaps) {
		kept := slices.Clone(r.gaps)
		p.gaps.Store(&kept)
		changed = true
	}
	for _, v := range []struct {
		at  *atomic.Uint64
		now replication.EntryID
	}{{&p.first, r.first}, {&p.tail, r.tail}, {&p.flush, r.flush}, {&p.commit, r.commit}} {
		if v.at.Load() != uint64(v.now) {
			v.at.Store(uint64(v.now))
			changed = true
		}
	}
	if changed {
		p.wakeWaiters()
	}
}

// leave marks the replica as gone.
func (p *Progress) leave() {
	p.gone.Store(true)
	p.changeState()
	p.wakeWaiters()
}

// wakeWaiters closes the channel that readers wait for, if any. A reader that takes the channel
// after the stores above sees the new values when it looks.
func (p *Progress) wakeWaiters() {
	if !p.waited.Load() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.changed != nil {
		close(p.changed)
	}
	if p.after != nil {
		p.after()
	}
	p.changed, p.after = nil, nil
	p.waited.Store(false)
}
