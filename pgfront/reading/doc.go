// Package reading turns streams into the relations that package query scans. It decides which entries a statement
// sees, and makes rows of them. docs/internals/pins.md has the rules.
//
// A pin fixes the range of a stream's entries that a read sees. A cut is a set of pins on several streams that show
// the same point in time. A tail is a scan that keeps waiting for new entries. A page is a run of entries that is
// read at once.
//
//	Reader ── Stream ──────── Snapshot ──────── view ────── Scan ── rows
//	a session  in a plan       of an execution   with a pin          decoded entries, and those of the transaction
//
// Start at reader.go, which has all that this package needs of a session, and go on with snapshot.go.
//
//	snapshot.go, view.go         a statement pins its streams, and reads through the pins
//	pinner.go                    which stream a name means, and where that ends
//	transaction.go, pins.go      the pins of a transaction above READ COMMITTED; kept_*.go note what it has read
//	premises.go, uncut.go        when a snapshot fails
//	stream.go, skip.go           the entries that a scan asks for; key.go and index.go leave out more
//	rows.go, batch.go, range.go  their rows: one by one, in batches, and in parallel
//	follow.go, fetch.go          tail(), and how far a FETCH reads it
//	pages*.go                    walle.read()
//	backup.go                    walle.backup()
//
// To test it: go test ./pgfront/reading ./pgfront ./sqltests
package reading
