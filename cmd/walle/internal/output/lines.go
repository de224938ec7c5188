package output

import (
	"bufio"
	"io"
)

// pipeAtom is the largest write that is atomic on a Linux pipe (PIPE_BUF).
const pipeAtom = 4096

// LineBuffer joins lines into fewer writes, and never splits a line between two writes. So buffering cannot make a
// killed command leave half a line.
type LineBuffer struct{ *bufio.Writer }

// NewLineBuffer returns a buffer. The caller must flush the buffer before waiting for more lines.
func NewLineBuffer(out io.Writer) LineBuffer { return LineBuffer{bufio.NewWriterSize(out, pipeAtom)} }

// Write adds one line.
func (b LineBuffer) Write(line []byte) (int, error) {
	if len(line) > b.Available() {
		_ = b.Flush() // the next call returns the error
	}
	return b.Writer.Write(line)
}
