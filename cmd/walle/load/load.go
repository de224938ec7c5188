package load

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/walle-log/walle/cmd/walle/internal/appender"
)

// graceTime is how long a batch may continue after an interrupt. If the batch finishes in that time, its outcome is
// known, and the session survives to release the claim.
const graceTime = 5 * time.Second

// loader appends lines to a stream, each exactly once. For each batch it stages the lines, records the batch as pending
// in the mark (the load's progress file, see mark.go), and commits.
//
// If the answer to a commit is lost, the loader cannot simply send the batch again, since that could append it twice.
// So each new session first reconciles the mark with the stream (reconcile.go).
//
// Only one goroutine may use a loader.
type loader struct {
	appender *appender.Appender
	connect  func(context.Context) (session, claim, error)
	begin    func(context.Context, claim) (*mark, error) // returns the mark of an earlier run, or a new one
	store    func(*mark) error
	feed     *feed
	say      func(text string)
	progress func(lines int64)
	resume   string // the command line that continues from the stored mark; empty if there is no file for that

	session session // nil if there is none
	claim   claim   // the claim of session
	mark    *mark
	passed  digest // the digest of the lines that have left the feed
	last    []byte // the last line that has left the feed
	// reconciled is set once this run has found the lines of the mark in the stream. Until then the run writes no
	// mark, and does not report how many lines are loaded.
	reconciled bool
	saved      bool // a mark of this load has been stored
	sent       bool // this run has tried to append lines
}

// run returns nil once all lines of the feed are in the stream.
func (l *loader) run(ctx context.Context) error {
	l.passed = newDigest()
	return l.appender.Retry(ctx, func() (progressed bool, err error) {
		if l.session, l.claim, err = l.connect(ctx); err != nil {
			return false, err
		}
		before := l.passed.lines
		err = l.useSession(ctx)
		if l.reconciled && err != nil && l.saved {
			// If this fails, the stored mark is still correct, and only leaves more for the next run to check.
			_ = l.save()
		}
		return l.passed.lines > before, err
	})
}

// useSession appends the remaining lines, as long as the session lasts.
func (l *loader) useSession(ctx context.Context) (err error) {
	if l.mark == nil {
		if l.mark, err = l.begin(ctx, l.claim); err != nil {
			return err
		}
	}
	if err := l.reconcile(ctx); err != nil {
		return err
	}
	for {
		lines, err := l.feed.peek(ctx, 1)
		if errors.Is(err, io.EOF) {
			l.mark.Ended = true
			return nil
		}
		if err == nil {
			err = l.append(ctx, lines)
		}
		if err != nil {
			return err
		}
		l.progress(l.mark.appended())
		// The stored mark still lists the last batch as pending. Save the mark before waiting for input, which may take
		// hours with a slow pipe. Otherwise, if the load were killed and the batch's entries were trimmed, the next run
		// could not tell whether the batch had arrived.
		if l.feed.idle() {
			if err := l.save(); err != nil {
				return err
			}
		}
	}
}

// append appends the next lines of the feed as one batch.
func (l *loader) append(ctx context.Context, lines [][]byte) error {
	late, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(graceTime, cancel) })()
	defer l.session.wait()
	m := l.mark
	l.sent = true
	term, err := l.session.stage(late, m.Entry+1, lines)
	if err != nil {
		return err
	}
	if term.RecoveredSince(m.Term) {
		return appender.LostError("the stream has been recovered") // the next session checks what is left
	}
	after := l.passed.with(lines)
	m.Pending = &pending{run: run{Line: m.Lines + 1, Entry: m.Entry + 1, Lines: int64(len(lines)), Term: term}, Digest: after.sum()}
	m.Pending.Columns, m.Pending.Writer, m.Ended = l.claim.columns, l.appender.Writer, false
	if err := l.save(); err != nil {
		m.Pending = nil
		return err
	}
	switch err = l.session.commit(late); {
	case err == nil:
		// A shared stream's mark needs only the last run of entries.
		if s, shared := l.session.(*sharedSession); shared {
			m.Runs, m.Pending.Entry = nil, s.last-m.Pending.Lines+1
		}
		m.confirm()
		l.pass(lines, after)
	case appender.IsRefusal(err):
		m.Pending = nil
	}
	return err
}

func (l *loader) save() error {
	err := l.store(l.mark)
	l.saved = l.saved || err == nil
	return err
}

// pass removes the next lines from the feed. The parameter after is the digest that includes those lines.
func (l *loader) pass(lines [][]byte, after digest) {
	if missing := l.mark.headLines() - l.passed.lines; missing > 0 {
		l.mark.Head = l.passed.with(lines[:min(missing, int64(len(lines)))]).sum()
	}
	l.passed, l.last = after, lines[len(lines)-1]
	l.feed.discard(len(lines))
}
