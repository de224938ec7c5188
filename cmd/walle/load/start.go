package load

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/walle-log/walle/cmd/walle/internal/appender"
	"github.com/walle-log/walle/internal/quote"
)

// start decides where a run begins.
type start struct {
	inputs   []input
	file     markFile
	named    bool  // the user has named the mark file with --resume
	fromLine int64 // 0 continues an earlier run
	restart  bool  // ignore what earlier runs have appended
	columns  bool  // the stream has columns
	streamID int64 // the id of the stream for which the inputs were checked
	feed     *feed // the feed of the inputs, from which no line has been taken yet
}

// loaded returns how many of the first lines this run is likely to pass over.
func (s start) loaded() int64 {
	if s.fromLine > 0 {
		return s.fromLine - 1
	}
	if m, _ := s.file.read(); m != nil && !m.Ended { // start.mark reports what is wrong with the file
		return m.Lines
	}
	return 0
}

// declare records in the mark (the load's progress file) where this run begins. It runs before the input is checked,
// which may take long.
//
// A user continues an interrupted load by omitting --from-line. If there were no mark yet, that next run would append
// the lines that this run was told to skip.
func (s start) declare(stream string) error {
	isOwn := func(m *mark) bool { return m.Stream == stream }
	switch m, err := s.file.read(); {
	case err != nil: // start.mark reports it
	case m != nil && !m.unbegun() && !m.Ended, slices.ContainsFunc(m.ended(), isOwn):
	case s.fromLine > 1:
		declared := s.newMark(claim{Stream: appender.Stream{Name: stream}}, s.fromLine-1)
		declared.Others = m.ended()
		return s.file.write(declared)
	case m != nil && m.unbegun() && s.fromLine == 0:
		return conflict("an earlier run was to begin with %s %d, and has appended nothing.\n"+
			"--from-%[1]s %[2]d continues that load; --restart appends all lines", m.unit(), m.Skipped+1)
	}
	return nil
}

// mark returns the mark of an earlier run of the load, or a new one.
func (s start) mark(ctx context.Context, c claim) (*mark, error) {
	if c.ID != s.streamID {
		return nil, conflict("the name %s has passed to another stream since the command began. Nothing was appended",
			c.Name)
	}
	stored, err := s.file.read()
	if err != nil && s.restart {
		err = s.file.checkReplaceable()
	}
	if err != nil {
		return nil, err
	}
	m, err := s.earlier(ctx, c, stored)
	if err != nil {
		return nil, err
	}
	if m == nil {
		m = s.newMark(c, max(s.fromLine-1, 0))
	}
	m.Others = slices.DeleteFunc(stored.ended(), func(o *mark) bool { return o.belongsTo(c) })
	return m, nil
}

// earlier returns the load that this run continues, or nil if it begins a new one. The stored mark may be nil.
func (s start) earlier(ctx context.Context, c claim, stored *mark) (*mark, error) {
	m := stored.find(c)
	switch interrupted := stored != nil && !stored.Ended && !stored.unbegun(); {
	case s.restart:
		return nil, nil
	case interrupted && m != stored && s.fromLine == 0 && stored.Stream == c.Name:
		return stored, nil // reconcile will report that the stream has been replaced
	case interrupted && m != stored && s.fromLine == 0:
		return nil, conflict("%s belongs to another load that is not complete: of %q into stream %s.\n"+
			"Finish that load, or name another file with --resume", s.file, stored.Inputs, stored.Stream)
	case m == nil && s.fromLine == 0:
		return nil, s.checkOtherMarks(ctx, c)
	case m == nil, s.fromLine > m.reach():
		return nil, nil
	}
	switch replaced, err := s.isReplaced(ctx, m); {
	case replaced || err != nil:
		return nil, err
	case s.fromLine > 0 && s.fromLine != m.Skipped+1:
		return nil, conflict("an earlier run may have appended %ss %d to %d of the input to stream %s.\n"+
			"Without --from-%[1]s the load continues after them; %[5]s appends them again",
			m.unit(), m.Skipped+1, m.reach(), c.Name, m.flagsToBegin(s.fromLine))
	}
	return m, s.checkAddedFiles(c, m)
}

// checkAddedFiles returns an error if this run continues a load with additional files, and another load has already
// appended one of them.
func (s start) checkAddedFiles(c claim, continued *mark) error {
	added := slices.DeleteFunc(s.names(), func(name string) bool { return slices.Contains(continued.Inputs, name) })
	if s.named || len(added) == 0 {
		return nil
	}
	for _, file := range marksBeside(s.inputs) {
		stored, _ := file.read() // ignore errors: this may be any file, or another user's
		m := stored.find(c)
		if m == nil || m.reach() == m.Skipped {
			continue
		}
		if i := slices.IndexFunc(added, func(name string) bool { return slices.Contains(m.Inputs, name) }); i >= 0 {
			return conflict("%s belongs to another load, which has appended %s to stream %s.\n"+
				"Leave that file out, or append all lines again with --restart", file, quote.Word(added[i]), c.Name)
		}
	}
	return nil
}

// isReplaced reports whether the mark's load is complete and the input is now a different one, as when an export is
// written to the same file each day. An untouched file counts as the same input, even if other flags or columns turn
// it into different rows.
func (s start) isReplaced(ctx context.Context, m *mark) (bool, error) {
	switch {
	case !m.Ended, m.Lines > 0 && m.Stamp != "" && m.Stamp == s.inputs[0].stamp():
		return false, nil
	case m.Lines == 0:
		return true, nil
	}
	same, err := s.hasHead(ctx, m)
	return !same, err
}

// hasHead reports whether the input has the first lines of a load that has ended.
func (s start) hasHead(ctx context.Context, m *mark) (bool, error) {
	n := min(m.headLines(), m.Lines)
	lines, err := s.feed.peek(ctx, int(n))
	if errors.Is(err, io.EOF) {
		return false, nil
	}
	return err == nil && newDigest().with(lines[:n]).sum() == m.Head, err
}

// end records that a load has ended.
func (s start) end(m *mark) error {
	m.Inputs, m.Stamp = s.names(), s.inputs[0].stamp()
	return s.file.write(m)
}

func (s start) names() (names []string) {
	for _, in := range s.inputs {
		names = append(names, absolute(in.name))
	}
	return names
}

func (s start) newMark(c claim, skipped int64) *mark {
	m := &mark{Stream: c.Name, StreamID: c.ID, Created: c.Created, Term: c.Term, Rows: s.columns}
	m.Lines, m.Skipped = skipped, skipped
	m.Inputs = s.names()
	return m
}

// checkOtherMarks returns an error if a load with a different first file may have appended some of the input to the
// stream. That happens if a log was rotated, or if a pattern matches one more file. A new load would append those
// lines again.
func (s start) checkOtherMarks(ctx context.Context, c claim) error {
	if s.named || slices.ContainsFunc(s.inputs, func(in input) bool { return in.info == nil }) {
		return nil
	}
	for _, file := range marksBeside(s.inputs) {
		stored, _ := file.read() // ignore errors: this may be any file, or another user's
		switch m := stored.find(c); {
		case m == nil, m.Ended && m.appended() == 0:
		// A legacy mark without lines cannot be compared, so assume a match.
		case m.legacy() && m.Lines == 0, s.beginsLike(ctx, m):
			return conflict("an earlier load of %q may have appended the first lines of this input.\n"+
				"--resume %s continues that load; --restart appends all lines", m.Inputs, quote.Word(string(file)))
		case slices.ContainsFunc(s.names(), func(name string) bool { return slices.Contains(m.Inputs, name) }):
			return conflict("%s belongs to an earlier load of some of these files: %q.\n"+
				"Begin with its files to continue it, or append all lines with --restart", file, m.Inputs)
		}
	}
	return ctx.Err()
}

// beginsLike reports whether the input begins with the lines of a mark.
func (s start) beginsLike(ctx context.Context, m *mark) bool {
	if m.Ended { // check the cheap digest first, since a directory may have thousands of such marks
		if same, _ := s.hasHead(ctx, m); !same {
			return false
		}
	}
	lines, sum := m.Lines, m.Digest
	if lines == 0 && m.Pending != nil {
		lines, sum = m.Pending.Lines, m.Pending.Digest
	}
	d := newDigest()
	err := (&reader{say: func(string) {}, columns: s.columns}).read(s.inputs, func(line []byte) bool {
		d = d.with([][]byte{line})
		return d.lines < lines && ctx.Err() == nil
	})
	return errors.Is(err, errStopped) && d.lines == lines && d.sum() == sum
}
