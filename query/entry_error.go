package query

import (
	"fmt"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// atEntry adds to an error the stream and the entry for which an expression has failed. The parameter row is the
// input's current row, or a row of its current batch. The error is unchanged if it is not about a value, or if the row
// does not come from a single entry, as after a grouping.
func atEntry(err error, in Rows, row []Value) error {
	told, ok := err.(*pgerror.Error)
	if !ok || told.Context != "" || !isAboutValue(told.Code) {
		return err
	}
	scan, row := originOf(in, row)
	if scan == nil {
		return err
	}
	desc := scan.rel.Desc()
	if desc.EntryID < 0 || row == nil || row[desc.EntryID].IsNull() {
		return err
	}
	named := *told
	named.Context = fmt.Sprintf("stream \"%s\", entry_id %d", desc.Name, row[desc.EntryID].Int())
	return &named
}

func isAboutValue(code string) bool {
	return pgerrcode.IsDataException(code) || pgerrcode.IsCardinalityViolation(code) || pgerrcode.IsProgramLimitExceeded(code)
}

// originOf traces a row of the given input back to its scan. It returns the scan and the scan's row, or nil if there
// is no such scan.
func originOf(in Rows, row []Value) (*scanRows, []Value) {
	switch it := in.(type) {
	case *scanRows:
		return it, row
	case *filterRows:
		return originOf(it.Rows, row)
	case *aheadRows:
		if _, scans := it.Rows.(*scanRows); scans || len(it.rows) == 0 {
			return originOf(it.Rows, row)
		}
	case *snapshotRows:
		return originOf(it.Rows, row)
	case *limitRows:
		return originOf(it.Rows, row)
	case *instrumentedRows:
		return originOf(it.Rows, row)
	case *projectSetRows:
		return originOf(it.in, it.f.row)
	case *lateralRows:
		return originOf(it.left, it.left.Row())
	case *projectRows:
		if len(row) == 0 {
			break
		}
		isRow := func(out []Value) bool { return &out[0] == &row[0] }
		if i := slices.IndexFunc(it.buffer.Rows(len(it.batch), len(it.exprs)), isRow); i >= 0 {
			return originOf(it.in, it.batch[i])
		}
		if isRow(it.row) {
			return originOf(it.in, it.f.row)
		}
	}
	return nil, nil
}
