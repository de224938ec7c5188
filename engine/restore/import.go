// Package restore writes the log of a new stream from outside, such as a backup. The stream's only member is this
// node. Package catalog then gives the stream its name and its other members. docs/concepts.md explains the terms.
//
//	Begin -> Add, Add, ... -> Finish -> Close
//
// For each batch, an Import acts like a new writer that has found those entries in its predecessor's log, and sends
// them to the replica together with their history of terms. So entries keep their terms, times, groups and chains, and
// the replica checks and stores them like those of any writer. The next claim gets a greater term.
//
// Start with Import. Callers get one from engine.Replicas.Import.
//
// To test it: go test ./engine
package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Config is what an Import needs from the engine.
type Config struct {
	Self    replication.NodeID
	Node    *node.Node
	Clock   node.Clock
	Closing context.Context // ends when the engine closes

	GroupEntries, GroupBytes int // limits of one group
	KeptTerms                int // see node.Config

	// Failure turns an error of this package into an error of the engine. Ended returns the engine's error for a
	// context that has ended.
	Failure func(op string, id replication.StreamID, err error) error
	Ended   func(ctx context.Context, op string, id replication.StreamID) error
}

// InvalidError means that the entries do not form a valid log.
type InvalidError struct {
	Entry  replication.EntryID
	Detail string
}

func (e *InvalidError) Error() string { return e.Detail }

var (
	// ErrDiskFull means that the replica takes no more entries.
	ErrDiskFull = errors.New("the disk is full")
	// ErrRefused means that the replica is gone, or belongs to another writer.
	ErrRefused = errors.New("the replica refuses")
)

// Import is a log that is being written, in the background and in batches of whole groups. One goroutine uses it.
type Import struct {
	cfg    Config
	stream replication.StreamID
	config replication.Configuration
	claim  replication.ClaimID

	last  replication.Entry // the last entry added, without Data
	batch []replication.Entry
	bytes int // the size of batch
	// group counts the entries of the last group while it is not complete, and the bytes of their Data.
	group struct{ entries, bytes int }

	writing chan error // gets the result of the batch under way; nil if there is none
	log     importedLog
}

// importedLog is the replica's log as far as it is written. While a batch is being written, only the goroutine that
// writes the batch uses the log.
type importedLog struct {
	base, tail     replication.Position
	baseAt, tailAt int64
	history        replication.History
	throttle       node.Throttle
}

// importBatch is how many bytes are written at a time. Appends to other streams wait for at most one such batch.
const importBatch = 1 << 20

// Begin starts to write the log of a stream. This node must host an empty replica of it in config. The log continues
// after base, the last entry that was trimmed, whose Data is not needed. If nothing was trimmed, base is zero.
func Begin(cfg Config, id replication.StreamID, config replication.Configuration, base replication.Entry) *Import {
	base.Term, base.GroupEnd = 0, true
	i := &Import{cfg: cfg, stream: id, config: config, claim: cfg.Node.NewClaimID(), last: base}
	i.log.beginAfter(&base)
	i.log.throttle.Since = cfg.Clock.Now()
	return i
}

// fail returns the engine's error for err.
func (i *Import) fail(err error) error { return i.cfg.Failure("import", i.stream, err) }

// Add adds the next entry. Its Data must not change afterwards.
func (i *Import) Add(ctx context.Context, entry replication.Entry) error {
	if err := i.check(&entry); err != nil {
		return err
	}
	i.batch = append(i.batch, entry)
	i.bytes += entry.Size()
	i.advance(entry)
	if !entry.GroupEnd || i.bytes < importBatch {
		return nil
	}
	return i.write(ctx)
}

// Skip checks the next entry like Add, but does not store it. The log begins after that entry, which the caller keeps
// elsewhere. Skip must not be called after Add.
func (i *Import) Skip(entry replication.Entry) error {
	if err := i.check(&entry); err != nil {
		return err
	}
	i.advance(entry)
	i.log.beginAfter(&entry)
	return nil
}

// SkipLost is like Skip, but skips a range of lost entries whose last entry is end. The groups on both sides of that
// range may be incomplete.
func (i *Import) SkipLost(end replication.Entry) {
	end.Term, end.GroupEnd, end.AppendedAt = i.last.Term, true, max(end.AppendedAt, i.last.AppendedAt)
	i.advance(end)
	i.log.beginAfter(&end)
}

func (l *importedLog) beginAfter(e *replication.Entry) {
	l.base, l.tail, l.baseAt, l.tailAt = e.Position(), e.Position(), e.AppendedAt, e.AppendedAt
}

// advance makes an entry the last one.
func (i *Import) advance(entry replication.Entry) {
	i.last = entry
	i.last.Data = nil
	i.group.entries++
	i.group.bytes += len(entry.Data)
	if entry.GroupEnd {
		i.group.entries, i.group.bytes = 0, 0
	}
}

// check returns an error unless entry can follow the last one.
func (i *Import) check(entry *replication.Entry) error {
	err := replication.CheckRun(i.last.Position(), []replication.Entry{*entry})
	switch {
	case err != nil:
	case entry.Term < max(i.last.Term, 1) || !i.last.GroupEnd && entry.Term != i.last.Term:
		err = fmt.Errorf("entry %d: term %d cannot follow term %d", entry.ID, entry.Term, i.last.Term)
	case entry.AppendedAt < i.last.AppendedAt:
		err = fmt.Errorf("entry %d is older than the one before", entry.ID)
	case i.group.entries >= i.cfg.GroupEntries || i.group.bytes+len(entry.Data) > i.cfg.GroupBytes:
		err = fmt.Errorf("entry %d: its group is too large", entry.ID)
	}
	if err != nil {
		return i.fail(&InvalidError{entry.ID, err.Error()})
	}
	return nil
}

// write waits until the previous batch is written, and then begins to write the current batch.
func (i *Import) write(ctx context.Context) error {
	if err := i.wait(); err != nil {
		return err
	}
	batch := i.batch
	i.batch, i.bytes = make([]replication.Entry, 0, len(batch)), 0
	i.writing = make(chan error, 1)
	go func() { i.writing <- i.append(ctx, batch) }()
	return nil
}

// wait waits for the batch under way.
func (i *Import) wait() error {
	if i.writing == nil {
		return nil
	}
	err := <-i.writing
	i.writing = nil
	return err
}

// Finish returns once the whole log is durable here, and known to be committed. The next claim gets a term that is
// greater than the parameter term, and greater than the terms of all entries.
func (i *Import) Finish(ctx context.Context, term replication.Term) error {
	if err := i.wait(); err != nil {
		return err
	}
	if !i.last.GroupEnd {
		return i.fail(&InvalidError{i.last.ID, fmt.Sprintf("The group of entry %d is not complete.", i.last.ID)})
	}
	if err := i.append(ctx, i.batch); err != nil {
		return err
	}
	if term = max(term, i.last.Term); term == 0 && i.last.ID == 0 {
		return nil // no writer ever had this stream
	}
	term = max(term, 1)
	if err := i.rise(ctx, term, nil); err != nil {
		return err
	}
	tail := i.log.tail.ID
	if err := i.send(ctx, i.log.append(term, nil), func(m replication.Message) bool {
		a, ok := m.(replication.Appended)
		return ok && a.Commit >= tail
	}); err != nil {
		return err
	}
	return i.send(ctx, replication.Release{Term: term}, func(m replication.Message) bool {
		_, ok := m.(replication.Released)
		return ok
	})
}

// Close ends the import. The replica stays, whether it is complete or not.
func (i *Import) Close() { _ = i.wait() }

// append writes whole groups, and returns once they are durable.
func (i *Import) append(ctx context.Context, entries []replication.Entry) error {
	if len(entries) == 0 {
		return nil
	}
	last := &entries[len(entries)-1]
	if err := i.rise(ctx, last.Term, entries); err != nil {
		return err
	}
	full := false
	if err := i.send(ctx, i.log.append(last.Term, entries), func(m replication.Message) bool {
		a, ok := m.(replication.Appended)
		full = a.Full
		return ok && (a.Flush >= last.ID || full)
	}); err != nil {
		return err
	}
	if full {
		return i.fail(ErrDiskFull)
	}
	i.log.tail, i.log.tailAt = last.Position(), last.AppendedAt
	i.log.throttle.Wait(ctx, i.cfg.Clock, i.cfg.Node.WritePressure(), 0)
	return nil
}

// append returns the message that adds entries to the log. All earlier entries are committed, because this node is
// the only member. The message sets First, or the replica would answer that the writer has missed a trim.
func (l *importedLog) append(term replication.Term, entries []replication.Entry) replication.Append {
	return replication.Append{Term: term, Prev: l.tail, PrevAt: l.tailAt, Entries: entries, Commit: l.tail.ID, First: l.base.ID + 1}
}

// extend adds the terms of the next entries to the history. If next is empty, it adds term, which has no entry yet.
func (l *importedLog) extend(term replication.Term, next []replication.Entry) {
	if len(next) == 0 {
		l.history = l.history.Extend(term, l.tail.ID+1)
		return
	}
	h := slices.Clone(l.history)
	for i := range next {
		if e := &next[i]; h.TermAt(e.ID) != e.Term {
			h = append(h, replication.Segment{Term: e.Term, Start: e.ID})
		}
	}
	l.history = h
}

// rise makes the replica promise and begin a term, unless it has that term already. If next is not empty, term must be
// that of its last entry.
func (i *Import) rise(ctx context.Context, term replication.Term, next []replication.Entry) error {
	l := &i.log
	if n := len(l.history); n > 0 && l.history[n-1].Term == term {
		return nil
	}
	if err := i.send(ctx, replication.Prepare{Term: term, Holder: "walle restore"}, func(m replication.Message) bool {
		p, ok := m.(replication.Promise)
		return ok && p.Term == term
	}); err != nil {
		return err
	}
	l.extend(term, next)
	if kept := i.cfg.KeptTerms; len(l.history) > kept {
		l.history = l.history.Trimmed(min(l.tail.ID, l.history[len(l.history)-kept].Start))
	}
	return i.send(ctx, replication.Begin{
		Term: term, History: l.history, Base: l.base, BaseAt: l.baseAt, Mark: l.tail, MarkAt: l.tailAt, Commit: l.tail.ID,
	}, func(m replication.Message) bool {
		a, ok := m.(replication.Appended)
		return ok && a.Term == term && a.Flush >= l.tail.ID
	})
}

// importAgain is how long send waits before it repeats a message whose answer was not yet the expected one.
const importAgain = 2 * time.Millisecond

// send sends m to the replica again and again, until its function argument accepts an answer.
func (i *Import) send(ctx context.Context, m replication.Message, satisfies func(replication.Message) bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(i.cfg.Closing, cancel)()
	for {
		answer := i.cfg.Node.AskAs(ctx, i.claim, i.stream, i.config, m, true)[i.cfg.Self].Msg
		if answer != nil && satisfies(answer) {
			return nil
		}
		if r, refused := answer.(replication.Refused); refused {
			return i.fail(fmt.Errorf("%w %T: %v", ErrRefused, m, r))
		}
		select {
		case <-time.After(importAgain):
		case <-ctx.Done():
			return i.cfg.Ended(ctx, "import", i.stream)
		}
	}
}
