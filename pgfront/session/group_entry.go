package session

import (
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/replication"
)

// IDColumns are the columns whose values a sequencer assigns.
var IDColumns = []string{"entry_id", "term", "appended_at", state.VersionColumn}

// EntryRow holds the system columns of an entry: its id, term and time.
type EntryRow struct {
	id   replication.EntryID
	term replication.Term
	at   query.Value
}

// With returns the entry's whole row: the system columns, followed by the columns that are decoded from the given data.
// The parameter width is the number of columns in the row.
func (e EntryRow) With(data []byte, decoder *rowcodec.Decoder, width int) ([]query.Value, error) {
	row := make([]query.Value, width)
	row[reading.EntryColumn], row[reading.TermColumn], row[reading.AppendedColumn] = datum.Int(int64(e.id)), datum.Int(int64(e.term)), e.at
	return row, decoder.Decode(data, row[reading.DataColumn:])
}

// only returns the values of those IDColumns whose indices are given.
func (e EntryRow) only(columns []int, version int64) []query.Value {
	ids := [...]query.Value{Number(e.id), Number(e.term), e.at, Number(version)}
	row := make([]query.Value, len(columns))
	for i, column := range columns {
		row[i] = ids[column]
	}
	return row
}

// Next returns the row of the following entry in the same group.
func (e EntryRow) Next() EntryRow {
	e.id++
	return e
}
