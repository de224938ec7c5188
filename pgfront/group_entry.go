package pgfront

import (
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/replication"
)

// idColumns are those that a sequencer assigns.
var idColumns = []string{"entry_id", "term", "appended_at", state.VersionColumn}

// entryRow is the row of an entry but for its data.
type entryRow struct {
	id   replication.EntryID
	term replication.Term
	at   query.Value
}

// with returns the whole row, which has width columns.
func (e entryRow) with(data []byte, decoder *rowcodec.Decoder, width int) ([]query.Value, error) {
	row := make([]query.Value, width)
	row[reading.EntryColumn], row[reading.TermColumn], row[reading.AppendedColumn] = datum.Int(int64(e.id)), datum.Int(int64(e.term)), e.at
	return row, decoder.Decode(data, row[reading.DataColumn:])
}

// only returns some of idColumns, given by their indices.
func (e entryRow) only(columns []int, version int64) []query.Value {
	ids := [...]query.Value{number(e.id), number(e.term), e.at, number(version)}
	row := make([]query.Value, len(columns))
	for i, column := range columns {
		row[i] = ids[column]
	}
	return row
}

// next returns the row of the following entry in the same group.
func (e entryRow) next() entryRow {
	e.id++
	return e
}
