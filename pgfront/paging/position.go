package paging

import (
	"errors"
	"strconv"
	"strings"

	"github.com/walle-log/walle/replication"
)

// Position names an entry. If Entry is 0, it names the beginning of a stream. Its text is "entry:term:stream", as in
// the packages for Python and TypeScript.
type Position struct {
	Entry  replication.EntryID
	Term   replication.Term // 0 matches any
	Stream int64            // the stream's fingerprint; 0 matches any
}

// Fingerprint returns a number that distinguishes a stream from all others, even in other clusters. createdAt is in
// microseconds since 2000. Users store the result, so the formula must never change.
func Fingerprint(id replication.StreamID, createdAt int64) int64 { return createdAt ^ int64(id)<<32 }

// MaybePosition parses the text of a position, or an entry's id alone.
func MaybePosition(text string) (_ Position, ok bool) {
	if !strings.Contains(text, ":") {
		text += ":0:0"
	}
	parts := strings.SplitN(text, ":", 3)
	if len(parts) != 3 {
		return Position{}, false
	}
	entry, badEntry := strconv.ParseUint(parts[0], 10, 63)
	term, badTerm := strconv.ParseUint(parts[1], 10, 63)
	stream, badStream := strconv.ParseInt(parts[2], 10, 64)
	return Position{replication.EntryID(entry), replication.Term(term), stream}, errors.Join(badEntry, badTerm, badStream) == nil
}

func (p Position) String() string { return string(new(Formatter).Append(nil, p)) }

// Formatter writes the positions of many entries, most of which differ only in their ids.
type Formatter struct {
	last   Position
	suffix []byte // the text of the term and the stream in the field last
}

// Append appends the text of a position.
func (f *Formatter) Append(text []byte, p Position) []byte {
	if f.suffix == nil || p.Term != f.last.Term || p.Stream != f.last.Stream {
		f.last = p
		f.suffix = strconv.AppendUint(append(f.suffix[:0], ':'), uint64(p.Term), 10)
		f.suffix = strconv.AppendInt(append(f.suffix, ':'), p.Stream, 10)
	}
	return append(strconv.AppendUint(text, uint64(p.Entry), 10), f.suffix...)
}
