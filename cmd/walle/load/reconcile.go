package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/walle-log/walle/cmd/walle/internal/appender"
	"github.com/walle-log/walle/internal/plural"
)

// conflictError says why the input, the mark and the stream do not fit together. Running the same command again
// does not help: the user has to decide.
type conflictError string

func (e conflictError) Error() string { return string(e) }

func conflict(format string, args ...any) error { return conflictError(fmt.Sprintf(format, args...)) }

// errUndecidable returns the error for a range of lines that may or may not be in the stream.
func (l *loader) errUndecidable(first, last int64, reason string) error {
	// Include the pending batch: it is in doubt too, and a run that skips these lines would not know about it.
	if last == l.mark.Lines {
		last = l.mark.reach()
	}
	return conflict("cannot tell whether %ss %d to %d of the input are in stream %s: %s.\n"+
		"%s appends them, perhaps a second time; %s leaves them out", l.mark.unit(), first, last,
		cmp.Or(l.claim.Name, l.mark.Stream), reason, l.mark.flagsToBegin(first), l.mark.flagsToBegin(last+1))
}

const columnsChanged = "their append got no answer, and the stream's columns have changed since"

// errChanged returns the error for rows that differ from those in the mark. Either the input has changed or the
// stream's columns have, since different columns turn the same input into different rows.
func (l *loader) errChanged() error {
	const either = "the input has changed, or only the stream's columns have. If it is the same input"
	switch m, p := l.mark, l.mark.Pending; {
	case p != nil && l.claim.hasOtherColumns(p.Columns):
		return conflict("%s:\n%v", either, l.errUndecidable(p.Line, p.Line+p.Lines-1, columnsChanged))
	case p == nil && l.claim.hasOtherColumns(m.Columns):
		return conflict("%s, --from-row %d continues the load. Otherwise --restart appends all rows", either, m.Lines+1)
	case m.Ended:
		return conflict("the input begins like one that an earlier run has appended to stream %s, but its first %s are "+
			"not the same.\n--restart appends all of this input; %s only what follows them", l.claim.Name,
			plural.Count(m.Lines, m.unit(), m.unit()+"s"), m.flagsToBegin(m.Lines+1))
	}
	return conflict("the input has changed: it does not begin with the lines that an earlier run has read from %q.\n"+
		"If those files have other names now, give these. --restart appends all lines of this input", l.mark.Inputs)
}

// reconcile brings the mark and the feed up to date with the stream, as a new session has found it.
func (l *loader) reconcile(ctx context.Context) error {
	m := l.mark
	if !m.belongsTo(l.claim) {
		return conflict("stream %s is not the one to which the load was appending: it was created again, restored, "+
			"or is in another cluster.\n--restart appends all lines", l.claim.Name)
	}
	if m.legacy() && l.passed.lines > m.Lines { // the previous session was lost while it was comparing trimmed entries
		return errors.New("the session was lost while it compared the input with the stream")
	}
	if err := l.passOverMark(ctx); err != nil {
		return err
	}
	err := l.checkAppended(ctx)
	if err == nil {
		err = l.checkEmptied(ctx)
	}
	switch {
	case err != nil:
	case m.legacy():
		err = l.settleLegacy(ctx)
	case m.Pending != nil:
		err = l.settlePending(ctx)
	}
	if err != nil {
		return err
	}
	m.Stream, m.StreamID, m.Entry, m.Term = l.claim.Name, l.claim.ID, l.claim.Tail, l.claim.Term
	if !l.reconciled && m.Lines > 0 && !m.Ended {
		l.say(fmt.Sprintf("the load continues after %s %d", m.unit(), m.Lines))
		l.saved = m.appended() > 0
	}
	l.reconciled = true
	return nil
}

// errTooShort is the error for an input that has fewer lines than are to be skipped.
func (m *mark) errTooShort(lines int64) error {
	return conflict("cannot begin with %s %d: the input has only %s", m.unit(), m.Skipped+1,
		plural.Count(lines, m.unit(), m.unit()+"s"))
}

// passOverMark removes the lines that the mark covers from the feed.
func (l *loader) passOverMark(ctx context.Context) error {
	m := l.mark
	for l.passed.lines < m.Lines {
		lines, err := l.feed.peek(ctx, 1)
		switch {
		case errors.Is(err, io.EOF) && l.passed.lines < m.Skipped:
			return m.errTooShort(l.passed.lines)
		case errors.Is(err, io.EOF):
			return l.errChanged()
		case err != nil:
			return err
		}
		lines = lines[:min(int64(len(lines)), m.Lines-l.passed.lines)]
		l.pass(lines, l.passed.with(lines))
	}
	if (m.appended() > 0 || m.Ended) && m.Digest != l.passed.sum() {
		return l.errChanged()
	}
	m.Digest = l.passed.sum()
	return nil
}

// checkAppended returns an error unless the stream still has the lines that were acknowledged, or has trimmed them.
func (l *loader) checkAppended(ctx context.Context) error {
	m, c := l.mark, l.claim
	recovered := c.Term.RecoveredSince(m.Term)
	undecidable := func(reason string) error { return l.errUndecidable(m.Skipped+1, m.Lines, reason) }
	// Without a recovery, only a data directory that was replaced by an older copy can cause this.
	const rolledBack = "the stream has lost entries that were acknowledged"
	switch s, shared := l.session.(*sharedSession); {
	case m.appended() == 0:
		return nil
	case shared && len(m.Runs) > 0:
		return l.checkShared(ctx, s)
	case recovered && !m.legacy():
		return l.checkSurvivors(ctx)
	case c.Tail < m.Entry:
		return undecidable(rolledBack)
	case recovered: // a legacy mark does not say whether the recovery came before or after it
		if result, err := l.session.compare(ctx, m.Entry, [][]byte{l.last}); err != nil || result == equal {
			return err
		}
		return undecidable("the stream has been recovered, which may have dropped them")
	case c.hasOtherColumns(m.Columns): // the last entry may hold an earlier default, so it cannot be compared
		return nil
	case len(m.Runs) == 0: // a legacy mark does not say which entries are its own
		return nil
	}
	if result, err := l.session.compare(ctx, m.Runs[len(m.Runs)-1].lastEntry(), [][]byte{l.last}); err != nil ||
		result != different {
		return err
	}
	return undecidable(rolledBack)
}

// checkEmptied refuses to continue a completed load if all its entries are gone. It cannot tell whether the user
// emptied the stream in order to load it again, or retention trimmed the entries.
func (l *loader) checkEmptied(ctx context.Context) error {
	m := l.mark
	if !m.Ended || len(m.Runs) == 0 {
		return nil
	}
	if trimmed, err := l.isTrimmed(ctx, m.Runs[len(m.Runs)-1].lastEntry()); err != nil || !trimmed {
		return err
	}
	return conflict("an earlier run has appended %ss %d to %d of the input, and stream %s has been trimmed or emptied "+
		"since.\n%s appends them again; %s leaves them out", m.unit(), m.Skipped+1, m.Lines, l.claim.Name,
		m.flagsToBegin(m.Skipped+1), m.flagsToBegin(m.Lines+1))
}

func (l *loader) isTrimmed(ctx context.Context, entry int64) (trimmed bool, err error) {
	if l.claim.CanRead {
		_, n, err := l.session.Count(ctx, appender.Span{First: entry, Last: entry})
		return n > 0, err
	}
	const query = "SELECT count(*) > 0 FROM walle.streams WHERE name = $1 AND stream_id = $2::bigint AND first_entry_id > $3::bigint"
	err = l.appender.Conn.QueryRow(ctx, query, l.claim.Name, l.claim.ID, entry).Scan(&trimmed)
	return trimmed, err
}

// checkSurvivors is checkAppended after a recovery, which keeps a prefix of the stream. Other writers may have
// appended and trimmed since. An entry that still has its original term proves that all entries before it have
// survived.
func (l *loader) checkSurvivors(ctx context.Context) error {
	m := l.mark
	if !l.claim.CanRead {
		return l.errUndecidable(m.Skipped+1, m.Lines,
			"a recovery may have dropped them, and the role needs the right SELECT to check")
	}
	// The variable survived is the last line that is certainly in the stream. The variable possible is the last line
	// that may be in the stream.
	survived, possible := m.Skipped, m.Lines
	for _, r := range m.Runs {
		kept := r
		kept.Lines = min(r.Lines, l.claim.Tail-r.Entry+1)
		var found, trimmed int64
		if kept.Lines > 0 {
			var err error
			if found, trimmed, err = l.session.Count(ctx, kept.span()); err != nil {
				return err
			}
		}
		if found > 0 {
			survived = r.Line - 1 + trimmed + found
		}
		if trimmed+found < r.Lines {
			possible = r.Line - 1 + trimmed + found
			break
		}
	}
	switch {
	case survived < possible:
		return l.errUndecidable(survived+1, possible,
			"a recovery may have dropped them, and their entries cannot be checked any more")
	case survived < m.Lines:
		return conflict("a recovery has dropped %ss %d to %d of the input from stream %s.\n"+
			"%s appends them again, and continues", m.unit(), survived+1, m.Lines, l.claim.Name, m.flagsToBegin(survived+1))
	}
	return nil
}

// settlePending finds out whether the pending batch is in the stream.
func (l *loader) settlePending(ctx context.Context) error {
	p := l.mark.Pending
	lines, err := l.feed.peek(ctx, int(p.Lines))
	if errors.Is(err, io.EOF) {
		return l.errChanged()
	}
	if err != nil {
		return err
	}
	lines = lines[:p.Lines]
	after := l.passed.with(lines)
	if after.sum() != p.Digest {
		return l.errChanged()
	}
	result, err := l.findPending(ctx, lines)
	switch {
	case err != nil:
		return err
	case result == allTrimmed:
		return l.errUndecidable(p.Line, p.Line+p.Lines-1, "their append got no answer, and the entries are trimmed")
	case result == equal:
		l.mark.confirm()
		l.pass(lines, after)
	}
	l.mark.Pending = nil
	return nil
}

// findPending compares the pending batch with the entries at the ids that the batch would have got.
func (l *loader) findPending(ctx context.Context, lines [][]byte) (comparison, error) {
	p, c := l.mark.Pending, l.claim
	if s, shared := l.session.(*sharedSession); shared {
		return l.findShared(ctx, s, lines)
	}
	found, err := c.Has(ctx, p.span(), l.session.Count)
	switch {
	case errors.Is(err, appender.ErrCannotRead):
		result, err := l.session.compare(ctx, p.Entry, lines)
		if err == nil && result == different && c.hasOtherColumns(p.Columns) {
			err = l.errUndecidable(p.Line, p.Line+p.Lines-1, columnsChanged)
		}
		return result, err
	case errors.Is(err, appender.ErrTrimmed):
		return allTrimmed, nil
	case found:
		return equal, err
	}
	return different, err
}

// settleLegacy skips the next lines as long as they equal the entries after a legacy mark. The first entry that
// differs belongs to another writer. Trimmed entries count as lines of this load only if an equal entry follows them.
func (l *loader) settleLegacy(ctx context.Context) error {
	m := l.mark
	entry := func() int64 { return m.Entry + 1 + l.passed.lines - m.Lines } // the entry of the next line
	for step := int64(batchLines); entry() <= l.claim.Tail && step > 0; {
		lines, err := l.feed.peek(ctx, 1)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		lines = lines[:min(int64(len(lines)), l.claim.Tail-entry()+1, step)]
		result, err := l.session.compare(ctx, entry(), lines)
		if err != nil {
			return err
		}
		if result == different {
			step = int64(len(lines)) / 2
			continue
		}
		l.pass(lines, l.passed.with(lines))
		if result == equal {
			m.Entry, m.Lines, m.Digest = entry()-1, l.passed.lines, l.passed.sum()
		}
	}
	if l.passed.lines > m.Lines {
		return l.errUndecidable(m.Lines+1, l.passed.lines, "the entries that they would be are trimmed")
	}
	return nil
}
