package load

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

const (
	// retryTimeout is how long the load tries to open another session: a node may have stopped, and its claims must
	// first expire.
	retryTimeout = time.Minute
	retryEvery   = 200 * time.Millisecond
	// maxLostSessions is how many sessions in a row may be lost without appending anything.
	maxLostSessions = 10
	// graceTime is how long a commit may still take after an interrupt, so that its outcome is known.
	graceTime = 5 * time.Second
)

// loader appends lines to a stream. Only one goroutine may use it.
type loader struct {
	connect  func(context.Context) (session, claim, error)
	begin    func(context.Context, claim) (*mark, error) // returns the mark of an earlier run, or a new one
	store    func(*mark) error
	feed     *feed
	say      func(text string)
	progress func(lines int64)

	session session // nil if there is none
	claim   claim   // of session
	mark    *mark
	passed  digest // of the lines that have left the feed
	last    []byte // the last of those
	// reconciled is set once this run has found the lines of the mark in the stream. Until then it writes no mark,
	// and does not report their number.
	reconciled bool
	saved      bool // a mark of this load has been stored
}

// run returns nil once all lines of the feed are in the stream.
func (l *loader) run(ctx context.Context) error {
	l.passed = newDigest()
	for lost := 1; ; lost++ {
		if err := l.open(ctx); err != nil {
			return err
		}
		before := l.passed.lines
		err := l.useSession(ctx)
		l.session.close()
		if l.reconciled && err != nil && l.saved {
			_ = l.save() // the stored mark is right, too; it only leaves more to find out
		}
		if l.passed.lines > before {
			lost = 1
		}
		if !isLost(err) || ctx.Err() != nil || lost == maxLostSessions {
			return err
		}
		l.say(fmt.Sprintf("%v. The load continues with another session", err))
	}
}

func (l *loader) open(ctx context.Context) error {
	return persist(ctx, l.mark == nil, func() (err error) {
		l.session, l.claim, err = l.connect(ctx)
		return err
	})
}

// persist calls try until it loses no session. If no host accepts the first connection, the address is probably wrong.
func persist(ctx context.Context, first bool, try func() error) error {
	for began := time.Now(); ; {
		err := try()
		_, unreachable := errors.AsType[*pgconn.ConnectError](err)
		if !isLost(err) || unreachable && first || ctx.Err() != nil || time.Since(began) > retryTimeout {
			return err
		}
		select {
		case <-ctx.Done():
		case <-time.After(retryEvery):
		}
	}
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
			return nil
		}
		if err == nil {
			err = l.append(ctx, lines)
		}
		if err != nil {
			return err
		}
		l.progress(l.mark.appended())
		// A slow pipe may keep the load waiting for hours. If it is killed then, its entries may be trimmed by the
		// next run, which could not tell whether the pending batch had arrived.
		if l.feed.idle() {
			if err := l.save(); err != nil {
				return err
			}
		}
	}
}

// append appends the next lines of the feed as one batch.
func (l *loader) append(ctx context.Context, lines [][]byte) error {
	m := l.mark
	term, err := l.session.stage(ctx, m.Entry+1, lines)
	if err != nil {
		return err
	}
	if term.RecoveredSince(m.Term) {
		return lostError{errors.New("the stream has been recovered")} // the next session checks what is left
	}
	after := l.passed.with(lines)
	m.Pending = &pending{run: run{Line: m.Lines + 1, Entry: m.Entry + 1, Lines: int64(len(lines)), Term: term}, Digest: after.sum()}
	m.Pending.Columns = l.claim.columns
	s, shared := l.session.(*sharedSession)
	if shared {
		m.Pending.Writer = s.writer
	}
	if err := l.save(); err != nil {
		m.Pending = nil
		return err
	}
	late, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(graceTime, cancel) })()
	switch err = l.session.commit(late); {
	case err == nil:
		if shared { // only the last run is needed
			m.Runs, m.Pending.Entry = nil, s.last-m.Pending.Lines+1
		}
		m.confirm()
		l.pass(lines, after)
	case notApplied(err):
		m.Pending = nil
	}
	return err
}

func (l *loader) save() error {
	l.saved = true
	return l.store(l.mark)
}

// pass removes the next lines from the feed. after is the digest that includes them.
func (l *loader) pass(lines [][]byte, after digest) {
	l.passed, l.last = after, lines[len(lines)-1]
	l.feed.discard(len(lines))
}
