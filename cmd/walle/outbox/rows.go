package outbox

import (
	"bytes"
	"strconv"
)

// The rows of a batch are lines in the text format of COPY, each with the row's id before its columns. Text lets an enum
// or any other type that a stream lacks arrive as it is written.

// These are the limits of a batch, unless it is a single row. A value may be six times as large in an entry as in its
// text, and a batch of that size still fits into a group.
const (
	maxBatchBytes = 1 << 20
	maxBatchRows  = 8192
)

// A collector keeps the first rows of a COPY that fit into a batch. PostgreSQL sends each row in a message of its own.
type collector struct {
	rows       []byte
	kept, seen int
}

func (c *collector) Write(row []byte) (int, error) {
	fits := c.kept == 0 || len(c.rows)+len(row) <= maxBatchBytes
	if fits && c.kept == c.seen {
		c.rows = append(c.rows, row...)
		c.kept++
	}
	c.seen++
	return len(row), nil
}

// nextLimit returns how many rows to ask for after this COPY. The limit begins low and follows the size of the rows,
// so that PostgreSQL rarely sends much more than a batch holds.
func (c *collector) nextLimit(limit int) int {
	if c.seen < limit && c.kept == c.seen {
		return limit
	}
	fitting := c.kept * maxBatchBytes / len(c.rows)
	return max(1, min(4*c.kept, fitting, maxBatchRows))
}

// idOf returns the id in a line of a batch, counted from 1, or "" if there is no such line.
func idOf(rows []byte, line int) string {
	for row := range bytes.Lines(rows) {
		line--
		if line == 0 {
			id, _, _ := bytes.Cut(row, []byte{'\t'})
			return string(id)
		}
	}
	return ""
}

// repeatedID returns an id that two rows of a batch have, or "".
func repeatedID(rows []byte) string {
	var previous []byte
	for row := range bytes.Lines(rows) {
		id, _, _ := bytes.Cut(row, []byte{'\t'})
		if bytes.Equal(id, previous) {
			return string(id)
		}
		previous = id
	}
	return ""
}

// numbered replaces the rows' ids with consecutive entry ids, starting at after+1. It also returns the last of those
// ids.
func numbered(rows []byte, after int64) (input []byte, last int64) {
	input, last = make([]byte, 0, len(rows)+len(rows)/8), after
	for row := range bytes.Lines(rows) {
		last++
		_, values, _ := bytes.Cut(row, []byte{'\t'})
		input = append(append(strconv.AppendInt(input, last, 10), '\t'), values...)
	}
	return input, last
}
