package query

import (
	"slices"
	"sync/atomic"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// cutoff tells the scan below ORDER BY … LIMIT which rows can no longer be among the first ones, so that it does not
// decode their other columns. The session moves the cutoff, and workers read it. It only gets stricter, so a worker
// that sees an old one merely passes rows that the sort then drops.
type cutoff struct {
	key  sortKey               // the first one
	last atomic.Pointer[Value] // its value in the last row that the sort keeps; nil while the sort has room
}

// newCutoff returns nil unless in has columns of a stream's scan that has not begun, and no row can fail the statement.
func newCutoff(in Rows, key sortKey) *cutoff {
	in, e := below(in, key.e, mayFail)
	c, ok := e.(*column)
	if !ok || !slices.Contains(cutoffTypes, c.t) {
		return nil
	}
	scan, ok := in.(*scanRows)
	if !ok || scan.spec.Follow || scan.rel.Desc().EntryID < 0 || c.index <= scan.rel.Desc().AppendedAt {
		return nil
	}
	mayFail := func(p relation.Prefilter) bool { return p.Kind == relation.PrefilterByte }
	if len(scan.spec.Prefilters) < len(scan.conds) || slices.ContainsFunc(scan.spec.Prefilters, mayFail) {
		return nil
	}
	cut := &cutoff{key: key}
	scan.spec.Prefilters = append(scan.spec.Prefilters, relation.Prefilter{Column: c.index, Kind: relation.PrefilterTest, Test: cut.admits})
	return cut
}

// cutoffTypes are types whose values several goroutines may compare at once. A jsonb would build its tree.
var cutoffTypes = []OID{datum.Int2OID, datum.Int4OID, datum.Int8OID, datum.NumericOID, datum.Float4OID, datum.Float8OID,
	datum.TextOID, datum.VarcharOID, datum.UUIDOID, datum.DateOID, datum.TimestampOID, datum.TimestamptzOID, datum.IntervalOID}

func (c *cutoff) admits(v Value) bool {
	last := c.last.Load()
	return last == nil || c.key.compare(v, *last) <= 0
}

// follow moves the cutoff to the sort's last row, which never changes once it is kept. c may be nil.
func (c *cutoff) follow(s *firstRows) {
	if c != nil && s.runs == nil && len(s.rows) == s.most {
		c.last.Store(&s.rows[0].row[s.at[0]])
	}
}
