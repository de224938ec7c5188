package relation

import "github.com/walle-log/walle/query/datum"

// Divisible is implemented by Rows whose upcoming entries can be split into parts, which other goroutines read ahead.
// A part never fails a statement. If it cannot read its entries, the Rows read them in the ordinary way.
type Divisible interface {
	Rows
	Batched
	// Unread returns how many consecutive entries the rows have yet to fetch, or 0 if they cannot be divided. Before
	// the first row, it may return the length of the longest of several such ranges.
	Unread() int64
	// Division describes the unread entries. ok is false while the rows should continue without workers.
	Division() (d Division, ok bool)
	// NewPart returns a reader for one part at a time.
	NewPart() Part
	// Pass skips the entries that a part has read. They must be the next entries of the Division.
	Pass(Part)
}

// Division says how to divide the unread entries of a scan.
type Division struct {
	Next   int64 // the id of the first unread entry, in the direction of the scan
	Length int64 // how many entries a part should have at most
}

// Part reads some entries of Divisible rows. Any one goroutine at a time may use it.
type Part interface {
	// Read passes the rows of the given entries to the function add, in batches and in the order of the scan. It
	// reports whether it has read all rows, and add has accepted all of them. A batch is valid only during the call of
	// add, but its values stay valid until the next Read.
	Read(entries Span, add func([][]datum.Value) bool) bool
}
