package usage

import (
	"slices"
	"sync/atomic"
)

// Outcomes counts what becomes of a statement's rows. An INSERT only hands its rows to the transaction, and the
// statement has already been recorded by the time they are appended, skipped or refused. The goroutine that learns the
// outcome may be the one that runs a stream's replication, which must not block, so Outcomes takes no lock. A nil
// Outcomes counts nothing.
type Outcomes struct{ rows, errors, entries, bytes atomic.Int64 }

// Gave counts entries that a call handed to its transaction after the call was recorded.
func (o *Outcomes) Gave(entries, bytes int) {
	if o != nil {
		o.entries.Add(int64(entries))
		o.bytes.Add(int64(bytes))
	}
}

func (o *Outcomes) cost() Cost {
	return Cost{Rows: o.rows.Load(), Errors: o.errors.Load(), Entries: o.entries.Load(), AppendedBytes: o.bytes.Load()}
}

// Failed counts an error of a call that was recorded without one.
func (o *Outcomes) Failed() {
	if o != nil {
		o.errors.Add(1)
	}
}

// Inserts says which statement has given which rows to a transaction. A copy of an Inserts stays valid when the
// original grows, so a savepoint can keep such a copy. The zero value is empty.
type Inserts struct {
	first *Outcomes // most transactions have only one statement
	later []insert
}

// insert attributes a range of rows to one statement. The range begins at the index in the field from, and ends where
// the next insert begins.
type insert struct {
	from int
	by   *Outcomes
}

// Add attributes the rows that begin at the given index to the statement whose Outcomes are given.
func (in *Inserts) Add(from int, by *Outcomes) {
	last := in.first
	if n := len(in.later); n > 0 {
		last = in.later[n-1].by
	}
	if from == 0 {
		*in = Inserts{first: by}
	} else if by != last {
		in.later = append(in.later, insert{from, by})
	}
}

// Appended counts the rows of a transaction that has committed. A row whose version is 0 was skipped. versions may be nil.
func (in Inserts) Appended(rows int, versions []int64) {
	for _, part := range slices.Backward(in.later) {
		part.count(rows, versions)
		rows = min(rows, part.from)
	}
	insert{by: in.first}.count(rows, versions)
}

func (part insert) count(to int, versions []int64) {
	appended := to - part.from
	for i := part.from; i < min(to, len(versions)); i++ {
		if versions[i] == 0 {
			appended--
		}
	}
	if part.by != nil && appended > 0 {
		part.by.rows.Add(int64(appended))
	}
}

// Failed counts the error of an implicit commit once for each statement, because the rows of all statements are refused
// together.
func (in Inserts) Failed() {
	in.first.Failed()
	for _, part := range in.later {
		part.by.Failed()
	}
}
