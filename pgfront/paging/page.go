package paging

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// A search for keys covers searchEntries entries in each step, and starts no new step after searchTime. A node whose
// index lags has to scan, and must show its client some progress before the client gives up on it.
const (
	searchEntries = 1 << 20
	searchTime    = time.Second
)

// idleWaits is how many times longer a Continuous page waits once a majority has confirmed that the stream is idle.
const idleWaits = 3

// maxSilence is how long a page waits before it checks with a majority. Waiting for commits alone would not reveal a
// rename, or that the node is cut off.
const maxSilence = 10 * time.Second

// Page is an engine.Scanner over the entries that follow a position. One goroutine uses it.
type Page struct {
	log Log
	req Request

	at      Position            // all wanted entries up to here have been returned
	checked Position            // the highest position known to be in the history of req.After (rule 4)
	commit  replication.EntryID // the highest entry known to be committed
	isTail  bool                // a majority has confirmed that the field commit is the stream's last entry
	bytes   int64               // the size of the entries returned so far

	opened    time.Time
	deadline  time.Time // when the wait ends; zero until it begins
	heard     time.Time // when the page last learned of the commit
	hasWaited bool      // the wait is over

	scan   engine.Scanner // reads the entries that follow p.at; nil between scans
	scanTo Position       // the position at which the current scan ends
	ahead  []replication.Entry
	err    error
}

// Open checks the position of a request, unless req.Checked is set. It fails with Diverged, or with engine.KindTrimmed.
func Open(ctx context.Context, log Log, req Request) (*Page, error) {
	p := &Page{log: log, req: req, at: req.After, commit: req.After.Entry, hasWaited: req.Wait == 0}
	if !req.Checked {
		if err := p.check(ctx); err != nil {
			return nil, err
		}
	}
	p.checked, p.opened = p.at, time.Now()
	p.heard = p.opened
	return p, nil
}

func (p *Page) check(ctx context.Context) error {
	b, err := p.log.Confirm(ctx)
	if err != nil {
		return err
	}
	p.commit, p.isTail = max(b.Commit, b.First-1), true
	if p.req.FromOldest {
		p.at.Entry = b.First - 1
	}
	switch {
	case p.at.Entry > p.commit:
		return Diverged(fmt.Sprintf("The stream ends at entry %d, before the position %d.", p.commit, p.at.Entry))
	case p.at.Entry+1 < b.First:
		return &engine.Error{Op: "read", Kind: engine.KindTrimmed, First: b.First}
	case p.at.Term != 0:
		return p.compareTerm(ctx, p.at)
	case p.at.Entry == p.commit && p.at.Entry >= b.First:
		// Fetch the position's term now, because the page may end without a later entry that would supply a term.
		p.at.Term, err = p.termIfKept(ctx, p.at.Entry)
	}
	return err
}

// compareTerm fails if the stream's entry at a position has a different term. If that entry is trimmed, it checks the
// next entry instead.
func (p *Page) compareTerm(ctx context.Context, at Position) error {
	id := max(at.Entry, 1)
	if id > p.commit {
		return nil
	}
	term, err := p.log.TermAt(ctx, id)
	if engine.KindOf(err) == engine.KindTrimmed {
		if at.Entry == p.commit {
			return nil
		}
		id = at.Entry + 1
		term, err = p.log.TermAt(ctx, id)
	}
	if err == nil && (term < at.Term || (term > at.Term && id == at.Entry)) {
		return Diverged(fmt.Sprintf("Entry %d has term %d, and the position has term %d.", id, term, at.Term))
	}
	return err
}

// termIfKept returns the term of an entry, or 0 if the entry is trimmed or lost. A reader that does not want the
// entry may still skip it.
func (p *Page) termIfKept(ctx context.Context, id replication.EntryID) (replication.Term, error) {
	term, err := p.log.TermAt(ctx, id)
	if kind := engine.KindOf(err); kind == engine.KindTrimmed || kind == engine.KindCorrupt {
		return 0, nil
	}
	return term, err
}

// accept applies rule 4 of the package comment to an entry that has just been read.
func (p *Page) accept(ctx context.Context, next Position) error {
	switch {
	case p.checked.Term == 0: // the reader accepts any history
	case next.Entry <= p.checked.Entry && next.Term > p.checked.Term:
		return ErrChanged
	case next.Entry <= p.checked.Entry || next.Term == 0:
		return nil
	case next.Term != p.checked.Term:
		err := p.compareTerm(ctx, p.checked)
		if _, diverged := err.(Diverged); diverged {
			return ErrChanged
		} else if err != nil {
			return err
		}
	}
	p.checked = next
	return nil
}

// Next implements engine.Scanner. The caller must also consume Ahead. On a Continuous page, Next may be called again
// after AtEnd.
func (p *Page) Next(ctx context.Context) bool {
	p.ahead = nil
	for p.err == nil && !p.IsFull() {
		switch {
		case p.scan != nil && p.scan.Next(ctx):
			p.err = p.take(ctx)
			return p.err == nil
		case p.scan != nil:
			p.err = p.endScan()
			if p.at.Entry < p.commit && !p.req.Continuous && time.Since(p.opened) > searchTime {
				return false
			}
		case p.at.Entry < p.commit:
			p.err = p.beginScan(ctx)
		case p.req.Continuous && p.hasWaited:
			p.hasWaited, p.deadline = false, time.Now().Add(idleWaits*p.req.Wait)
			return false
		case p.hasWaited || (p.bytes > 0 && !p.req.Continuous):
			return false
		default:
			p.err = p.await(ctx)
		}
	}
	return false
}

// beginScan opens the next range of entries. A search for keys may find nothing, so beginScan first reads the
// position at which the scan will end.
func (p *Page) beginScan(ctx context.Context) (err error) {
	end := Position{Entry: min(p.commit, p.req.Until), Stream: p.at.Stream}
	if p.req.Selection == SomeKeys {
		end.Entry = min(end.Entry, p.at.Entry+searchEntries)
	}
	if p.req.Selection != Everything {
		if end.Term, err = p.termIfKept(ctx, end.Entry); err != nil {
			return err
		}
		if err := p.accept(ctx, end); err != nil {
			return err
		}
	}
	if p.req.Selection == Nothing {
		p.at = end
		return nil
	}
	p.scanTo = end
	p.scan, err = p.log.Scan(p.at.Entry+1, end.Entry)
	return err
}

func (p *Page) endScan() error {
	if err := cmp.Or(p.scan.Err(), p.Close()); err != nil {
		return err
	}
	if p.req.Selection == SomeKeys {
		p.at = p.scanTo
	}
	return nil
}

// take adds the entries that the scan has in memory to the page, up to the page's size limit.
func (p *Page) take(ctx context.Context) error {
	last, ahead := p.scan.Entry(), p.scan.Ahead()
	fitting, bytes := 0, p.bytes+p.sizeOf(last)
	for ; fitting < len(ahead) && bytes < p.req.MaxBytes; fitting++ {
		last = &ahead[fitting]
		bytes += p.sizeOf(last)
	}
	next := Position{last.ID, last.Term, p.at.Stream}
	if err := p.accept(ctx, next); err != nil {
		return err
	}
	p.at, p.ahead, p.bytes = next, ahead[:fitting], bytes
	if p.req.Continuous {
		p.hasWaited, p.deadline = false, time.Time{}
	}
	return nil
}

func (p *Page) sizeOf(e *replication.Entry) int64 { return int64(len(e.Data)) + p.req.EntryBytes }

// await waits for a commit. If none comes in time, this node may be cut off, so it asks a majority (rule 3 of the
// package comment).
func (p *Page) await(ctx context.Context) error {
	if p.deadline.IsZero() {
		p.deadline = time.Now().Add(p.req.Wait)
	}
	p.isTail = false
	askAt := p.heard.Add(maxSilence)
	isLast := !askAt.Before(p.deadline)
	if isLast {
		askAt = p.deadline
	}
	if time.Now().Before(askAt) {
		commit, err := p.log.Await(ctx, p.commit, askAt)
		if err != nil {
			return err
		}
		if commit > p.commit {
			p.commit, p.heard = commit, time.Now()
			return nil
		}
	}
	b, err := p.log.Confirm(ctx)
	if err != nil {
		return err
	}
	if b.Commit < p.commit {
		return ErrChanged
	}
	p.commit, p.isTail, p.hasWaited = b.Commit, true, isLast
	p.heard = time.Now()
	return nil
}

// Resume lets the page continue after an error of Log.Await that only interrupted the wait.
func (p *Page) Resume() { p.err = nil }

func (p *Page) Entry() *replication.Entry   { return p.scan.Entry() }
func (p *Page) Ahead() []replication.Entry  { return p.ahead }
func (p *Page) Commit() replication.EntryID { return p.commit }
func (p *Page) Err() error                  { return p.err }

// Close frees the memory of the entries. Position can still be called afterwards.
func (p *Page) Close() error {
	scan := p.scan
	if scan == nil {
		return nil
	}
	p.scan, p.ahead = nil, nil
	return scan.Close()
}

// Position is where the next page begins.
func (p *Page) Position() Position { return p.at }

// Bytes is the size of the entries so far.
func (p *Page) Bytes() int64 { return p.bytes }

// IsFull reports whether the page has reached its size limit, or the last entry that it may contain.
func (p *Page) IsFull() bool { return p.bytes >= p.req.MaxBytes || p.at.Entry >= p.req.Until }

// MaybeTail returns the stream's last entry, if a majority has confirmed it.
func (p *Page) MaybeTail() (_ replication.EntryID, ok bool) { return p.commit, p.isTail }

// AtEnd reports whether the position is the confirmed end of the stream.
func (p *Page) AtEnd() bool { return p.err == nil && p.isTail && p.at.Entry == p.commit }
