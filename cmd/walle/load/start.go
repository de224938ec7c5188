package load

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/walle-log/walle/cmd/walle/appender"
	"github.com/walle-log/walle/internal/quote"
)

// start decides where a run begins.
type start struct {
	inputs   []input
	file     markFile
	named    bool  // the user has chosen file
	fromLine int64 // 0 continues an earlier run
	columns  bool  // the stream has some
	streamID int64 // of the stream for which the inputs were checked
}

// loaded returns how many of the first lines this run is likely to pass over.
func (s start) loaded() int64 {
	if s.fromLine > 0 {
		return s.fromLine - 1
	}
	if m, _ := s.file.read(); m != nil { // start.mark reports what is wrong with the file
		return m.Lines
	}
	return 0
}

// declare comes before the check of the input, which may take long.
//
// A user continues a load by leaving --from-line out. Without a mark, the next run would then append the lines that
// this run was to pass over. So the mark says at once where this run begins.
func (s start) declare(stream string, say func(string)) error {
	switch m, err := s.file.read(); {
	case err != nil: // start.mark reports it
	case m != nil && !m.unbegun():
		if first := max(s.fromLine, m.Skipped+1); s.fromLine > 0 && m.Stream == stream && first <= m.reach() {
			say(fmt.Sprintf("WARNING: an earlier run may have appended %ss %d to %d, and this run appends them again",
				m.unit(), first, m.reach()))
		}
	case s.fromLine > 1:
		return s.file.write(s.newMark(claim{Stream: appender.Stream{Name: stream}}, s.fromLine-1))
	case m != nil && s.fromLine == 0:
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
	if s.fromLine > 0 {
		return s.newMark(c, s.fromLine-1), s.file.checkReplaceable()
	}
	m, err := s.file.read()
	switch {
	case err != nil:
		return nil, err
	case m == nil:
		return s.newMark(c, 0), s.checkOtherMarks(ctx, c)
	case m.Stream != c.Name && !m.belongsTo(c):
		return nil, conflict("%s belongs to another load that is not complete: of %q into stream %s.\n"+
			"Finish that load, or name another file with --resume", s.file, m.Inputs, m.Stream)
	}
	return m, nil
}

func (s start) newMark(c claim, skipped int64) *mark {
	m := &mark{Stream: c.Name, StreamID: c.ID, Created: c.Created, Term: c.Term, Rows: s.columns}
	m.Lines, m.Skipped = skipped, skipped
	for _, in := range s.inputs {
		m.Inputs = append(m.Inputs, absolute(in.name))
	}
	return m
}

// checkOtherMarks returns an error if an incomplete load with another first file may have appended some of the input
// to the stream: a log was rotated, or a pattern matches one more file. A new load would append those lines again.
func (s start) checkOtherMarks(ctx context.Context, c claim) error {
	if s.named || slices.ContainsFunc(s.inputs, func(in input) bool { return in.info == nil }) {
		return nil
	}
	for _, file := range marksBeside(s.inputs) {
		m, _ := file.read() // it may be any file, or another user's
		if m == nil || !m.belongsTo(c) {
			continue
		}
		if m.legacy() && m.Lines == 0 || s.beginsLike(ctx, m) { // the first says nothing about its lines
			return conflict("an incomplete load of %q may have appended the first lines of this input.\n"+
				"--resume %s continues that load; --restart appends all lines", m.Inputs, quote.Word(string(file)))
		}
		if slices.ContainsFunc(s.inputs, func(in input) bool { return slices.Contains(m.Inputs, absolute(in.name)) }) {
			return conflict("%s belongs to an incomplete load of some of these files: %q.\n"+
				"Finish that load first, or append all lines with --restart", file, m.Inputs)
		}
	}
	return ctx.Err()
}

// beginsLike reports whether the input begins with the lines of a mark.
func (s start) beginsLike(ctx context.Context, m *mark) bool {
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
