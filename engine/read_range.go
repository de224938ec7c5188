package engine

import "github.com/walle-log/walle/replication"

// Range is the run of consecutive entries that a scanner has yet to return. Ids are dense, so the reader can skip
// entries by counting. Only the scanner's goroutine uses a Range.
type Range struct{ scan *scanner }

// RangeOf returns the range of a scanner that Read has opened. ok is false for any other scanner. It is also false
// for a scanner that follows the stream, and for a Local one, which may have gaps.
func RangeOf(scan Scanner) (_ Range, ok bool) {
	s, ok := scan.(*scanner)
	return Range{s}, ok && !s.req.Follow && !s.here
}

// Len returns the number of entries.
func (r Range) Len() int64 { return max(0, int64(r.scan.high)-int64(r.scan.low)+1) }

// Skip moves the scanner over n entries, which must be at most Len.
func (r Range) Skip(n int64) {
	s := r.scan
	s.page.rest()
	s.closeArchived()
	_ = s.closeRemote() // an error would be about entries that are no longer needed
	s.pass(int(n))
}

// Next returns the id of the first entry, in the scanner's direction.
func (r Range) Next() replication.EntryID { return r.scan.cursor() }
