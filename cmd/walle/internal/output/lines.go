package output

import (
	"bufio"
	"io"
)

// pipeAtom is the most bytes that a pipe on Linux takes as a whole, or not at all.
const pipeAtom = 4096

// LineBuffer joins lines into fewer writes. It never splits a line, so a command that is killed leaves no half of one
// that a write of its own would have delivered whole.
type LineBuffer struct{ *bufio.Writer }

// NewLineBuffer returns a buffer, which the caller has to flush before it waits for more lines.
func NewLineBuffer(out io.Writer) LineBuffer { return LineBuffer{bufio.NewWriterSize(out, pipeAtom)} }

// Write adds one line.
func (b LineBuffer) Write(line []byte) (int, error) {
	if len(line) > b.Available() {
		_ = b.Flush() // the next call returns the error
	}
	return b.Writer.Write(line)
}
