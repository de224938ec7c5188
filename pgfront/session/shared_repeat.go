package session

import (
	"encoding/binary"
	"slices"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// repeatedRow is a row that a transaction block has skipped as a retry, because its version already exists with the
// same values. A group must be either entirely a retry or entirely new. The sequencer checks that within one request.
// But a block drops its skipped rows before COMMIT, so the session has to remember them and check the rule itself.
type repeatedRow struct {
	stream  replication.StreamID
	key     string // the key in its stored form
	version int64
}

// repeatedRows holds the first repeatedRow of each stream. It covers several streams, because a block whose rows were
// all skipped may continue with another stream.
type repeatedRows []repeatedRow

func (rows repeatedRows) index(stream replication.StreamID) int {
	return slices.IndexFunc(rows, func(r repeatedRow) bool { return r.stream == stream })
}

// withFirst records the first row of req that was skipped as a retry, unless the stream already has such a record. The
// parameter versions comes from the request's result.
func (rows repeatedRows) withFirst(desc *state.Desc, req sequencer.Request, versions []int64) repeatedRows {
	if _, hasVersion := desc.Schema.VersionIndex(); !hasVersion || desc.Schema.IsUnique() || rows.index(desc.ID) >= 0 {
		return rows
	}
	own := make(map[repeatedRow]bool) // a row may also repeat an earlier one of the request
	for i, data := range req.Rows {
		row := repeatedRow{desc.ID, string(FieldOf(data, desc.Schema.Key-1)), versions[i]}
		if row.version != 0 {
			own[row] = true
			continue
		}
		row.version = int64(binary.BigEndian.Uint64(FieldOf(data, desc.Schema.Version-1)))
		if req.OnConflict[i] == sequencer.SkipSame && row.version != 0 && !own[row] {
			return append(rows, row)
		}
	}
	return rows
}

// refuseNew returns an error if a transaction must not append new rows to a stream, because it has skipped a row of
// that stream. The caller still asks the sequencer, which alone can tell whether the rows are still new:
//
//  1. A retry inserts its first row, which does not exist yet.
//  2. The original group is appended.
//  3. The retry's second row is skipped. Its first one now exists too, so it gets 40001, and may be repeated.
func (rows repeatedRows) refuseNew(desc *state.Desc, now *catalog.Catalog) error {
	i := rows.index(desc.ID)
	if i < 0 || now.Snapshot().RetriesByRow(desc.ID) {
		return nil
	}
	r := rows[i]
	return errDuplicate(desc).WithDetail("%s %s.", describeKey(desc, []byte(r.key), r.version), problemPartial).
		WithHint("%s", hintPartial(desc.Name))
}
