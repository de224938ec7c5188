package ledger

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/engine/clock"
	"github.com/walle-log/walle/failover/decide"
)

// Ledger reads the streams of one database. It remembers the newest entry that it has read or written, and fails
// with client.ErrDiverged once the stream lacks that entry (P9). It is safe for concurrent use.
//
// Each entry of the stream of WAL holds either a piece of WAL or the database's state, and points to the latest
// state entry. So State needs at most two reads, however long the stream is: the last entry, and the state entry
// that it points to.
type Ledger struct {
	client *client.Client
	name   string
	until  client.Position // if set, entries after this position are ignored

	loaded atomic.Pointer[loaded] // saves reading an idle stream again each second

	mu   sync.Mutex // guards seen
	seen client.Position
}

// loaded is a result of load.
type loaded struct {
	state decide.State
	last  entry
}

// New returns the ledger in a stream. seen is the result of Seen in an earlier run, or zero.
func New(c *client.Client, name string, seen client.Position) *Ledger {
	return &Ledger{client: c, name: name, seen: seen}
}

// Seen returns the newest entry that is known.
func (l *Ledger) Seen() client.Position {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.seen
}

func (l *Ledger) see(at client.Position) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if at.Entry > l.seen.Entry {
		l.seen = at
	}
}

// State returns the present state.
func (l *Ledger) State(ctx context.Context) (decide.State, error) {
	s, _, err := l.load(ctx)
	return s, err
}

// Ping waits until a majority of the stream's replicas answer.
func (l *Ledger) Ping(ctx context.Context) error {
	_, err := l.tail(ctx)
	return err
}

// load returns the state and the last entry.
func (l *Ledger) load(ctx context.Context) (s decide.State, last entry, err error) {
	// Try twice: between the two reads, the primary may append a state and trim the previous one.
	for again := true; ; again = false {
		tail, err := l.tail(ctx)
		if err != nil || tail.Entry == 0 {
			return s, last, err
		}
		if known := l.loaded.Load(); known != nil && known.last.stored.Position == tail {
			return known.state, known.last, nil
		}
		if s, last, err = l.stateAt(ctx, tail.Entry); err == nil {
			l.loaded.Store(&loaded{s, last})
		}
		if !errors.Is(err, client.ErrTrimmed) || !again {
			return s, last, err
		}
	}
}

func (l *Ledger) tail(ctx context.Context) (client.Position, error) {
	if l.until.Entry != 0 {
		return l.until, nil
	}
	seen := l.Seen()
	tail, err := l.client.Tail(ctx, l.name)
	if seen.Entry != 0 && tail != seen {
		if _, err := l.client.Get(ctx, l.name, seen); err != nil && !errors.Is(err, client.ErrTrimmed) {
			return tail, err
		}
	}
	if err == nil {
		l.see(tail)
	}
	return tail, err
}

func (l *Ledger) stateAt(ctx context.Context, id int64) (s decide.State, last entry, err error) {
	if last, err = l.get(ctx, id); err != nil {
		return s, last, err
	}
	e := last
	if e.kind == kindWAL {
		if e, err = l.get(ctx, e.state); err != nil {
			return s, last, err
		}
	}
	s, err = l.parseState(e)
	s.End = last.end
	return s, last, err
}

func (l *Ledger) parseState(e entry) (s decide.State, err error) {
	if e.kind != kindState || json.Unmarshal(e.body, &s) != nil || s.Empty() || s.SegmentSize == 0 {
		return s, foreign(l.name, e.stored.Entry)
	}
	return s, nil
}

func (l *Ledger) get(ctx context.Context, id int64) (entry, error) {
	stored, err := l.client.Get(ctx, l.name, client.Position{Stream: l.Seen().Stream, Entry: id})
	if err != nil {
		return entry{}, err
	}
	return decode(l.name, stored)
}

// search returns the first kept entry for which the function reached returns true. If there is none, it returns the
// last entry. It works backwards in growing steps before it bisects, because most searches end near the tail, and old
// entries may be slow to read.
func (l *Ledger) search(ctx context.Context, last entry, reached func(entry) bool) (entry, error) {
	found := last
	for low, step := int64(1), int64(1); low < found.stored.Entry; step = min(8*step, last.stored.Entry) {
		id := max(found.stored.Entry-step, (low+found.stored.Entry)/2)
		e, err := l.get(ctx, id)
		switch {
		case err == nil && reached(e):
			found = e
		case err == nil || errors.Is(err, client.ErrTrimmed):
			low = id + 1
		default:
			return entry{}, err
		}
	}
	return found, nil
}

// Until returns a view of the ledger that ends with the last entry appended by time t, and the backups from which that
// view can be restored. A zero t includes all entries. The parameter now is used to recognize entries that are dated
// in the future.
func (l *Ledger) Until(ctx context.Context, t, now time.Time) (*Ledger, []decide.Backup, error) {
	s, last, err := l.load(ctx)
	if err != nil {
		return nil, nil, err
	}
	backups, err := l.Restorable(ctx, s, t)
	if err != nil {
		return nil, nil, err
	}
	view := New(l.client, l.name, last.stored.Position)
	view.until = last.stored.Position
	if t.IsZero() || !last.stored.Time.After(t) {
		return view, backups, nil
	}
	next, err := l.search(ctx, last, func(e entry) bool { return e.stored.Time.After(t) })
	if err != nil {
		return nil, nil, err
	}
	view.until = client.Position{Stream: next.stored.Stream, Entry: next.stored.Entry - 1}
	if clock.IsFuture(next.stored.Time, now) { // the true time of the entry next is not known, and may be before t
		included, err := l.get(ctx, view.until.Entry)
		if err != nil {
			return nil, nil, err
		}
		if t.After(included.stored.Time) {
			return nil, nil, fmt.Errorf("the commits after %s are dated in the future, because clocks were wrong: "+
				"give that time or an earlier one to --until, or leave it out", included.stored.Time.UTC().Format(time.RFC3339Nano))
		}
	}
	return view, backups, nil
}
