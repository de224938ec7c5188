package relation

import "github.com/walle-log/walle/query/datum"

// Divisible is implemented by Rows whose next entries other goroutines can read ahead, in parts. A part never fails a
// statement: whatever it cannot read is left to the rows themselves.
type Divisible interface {
	Rows
	Batched
	// Unread returns how many consecutive entries the rows have yet to fetch; 0 if they cannot be divided.
	// Before the first row, it may be the longest of several such runs.
	Unread() int64
	// Division describes these entries. ok is false while the rows should go on by themselves.
	Division() (d Division, ok bool)
	// NewPart returns a reader for one part at a time.
	NewPart() Part
	// Pass moves the rows over the entries that a part has read. They must be the next ones of the Division.
	Pass(Part)
}

// Division says how to divide the unread entries of a scan.
type Division struct {
	Next   int64 // the id of the first, in the direction of the scan
	Length int64 // how many entries a part should have at most
}

// Part reads some entries of Divisible rows. Any one goroutine at a time may use it.
type Part interface {
	// Read passes the rows of entries to add, in batches and in the order of the scan. It reports whether it has read
	// them all, and add has accepted them. A batch is valid during the call, and its values until the next Read.
	Read(entries Span, add func([][]datum.Value) bool) bool
}
