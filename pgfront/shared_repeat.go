package pgfront

import (
	"encoding/binary"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// repeatedRow is a row of a transaction block that was skipped because its version exists with the same values. A group
// is a retry as a whole or new as a whole. The sequencer checks that within a request, but a block drops the rows that
// it skips, so the request of its COMMIT lacks them.
type repeatedRow struct {
	stream  replication.StreamID
	key     string // as it is stored
	version int64
}

// firstRepeat returns the first row of a request that was skipped as the retry of an entry, or nil. versions are those
// of the result.
func firstRepeat(desc *state.Desc, req sequencer.Request, versions []int64) *repeatedRow {
	own := make(map[repeatedRow]bool) // a row may also repeat an earlier one of the request
	for i, data := range req.Rows {
		row := repeatedRow{desc.ID, string(fieldOf(data, desc.Schema.Key-1)), versions[i]}
		if row.version != 0 {
			own[row] = true
			continue
		}
		row.version = int64(binary.BigEndian.Uint64(fieldOf(data, desc.Schema.Version-1)))
		if req.OnConflict[i] == sequencer.SkipSame && row.version != 0 && !own[row] {
			return &row
		}
	}
	return nil
}

// refuseNew returns an error if a transaction must not append new rows to a stream, because it has skipped r as a
// retry. r may be nil. The caller still asks the sequencer, which alone can tell whether the rows are still new:
//
//  1. A retry inserts its first row, which does not exist yet.
//  2. The original group is appended.
//  3. The retry's second row is skipped. Its first one now exists too, so it gets 40001, and may be repeated.
func (r *repeatedRow) refuseNew(desc *state.Desc, now *catalog.Catalog) error {
	if r == nil || r.stream != desc.ID || now.Snapshot().RetriesByRow(desc.ID) {
		return nil
	}
	return errDuplicate(desc).WithDetail("%s %s.", describeKey(desc, []byte(r.key), r.version), problemPartial).
		WithHint("%s", hintPartial(desc.Name))
}
