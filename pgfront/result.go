package pgfront

import (
	"cmp"
	"context"
	"math"
	"strconv"
	"time"

	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// result is what a statement has come to.
type result struct {
	rows    relation.Rows // nil: it returns none
	tag     string
	counted bool // the tag ends in the number of rows
	urgent  bool // its rows are sent at once, even if more statements have arrived
	// insert is set if the result shows what an append has yet to assign. Then rows are a prediction; for a shared
	// stream, nothing else is set.
	insert *insertResult
}

// hasRows reports whether the statement returns rows, even if there are none.
func (r *result) hasRows() bool {
	return r.rows != nil || r.insert != nil && r.insert.plan.returning != nil
}

// endTag is the tag of an Execute that has come to the end, and has sent n rows.
func (r *result) endTag(n int64) string {
	if r.counted {
		return countedTag(r.tag, n)
	}
	return r.tag
}

// rowResult is a result of rows that are all there. Its tag counts them.
func rowResult(tag string, rows ...[]query.Value) *result {
	return &result{rows: &rowList{rows: rows}, tag: tag, counted: true}
}

// rowList is rows in memory.
type rowList struct {
	rows [][]query.Value
	row  []query.Value
}

func (r *rowList) Next(context.Context) bool {
	if len(r.rows) == 0 {
		return false
	}
	r.row, r.rows = r.rows[0], r.rows[1:]
	return true
}

func (r *rowList) Row() []query.Value { return r.row }
func (r *rowList) Err() error         { return nil }
func (r *rowList) Close() error       { r.rows = nil; return nil }

// field describes a column that belongs to no relation.
func field(name string, typ query.OID) query.Field {
	size := int16(-1)
	switch typ {
	case datum.BoolOID:
		size = 1
	case datum.Int4OID, datum.OIDOID:
		size = 4
	case datum.Int8OID, datum.TimestamptzOID:
		size = 8
	}
	return query.Field{Name: name, Type: typ, Size: size, Typmod: -1}
}

// countedTag is a tag with a number of rows.
func countedTag(tag string, n int64) string { return tag + " " + strconv.FormatInt(n, 10) }

// sendRows sends up to most rows of a portal, all if most is 0; it returns how many, and
// whether that was the end.
func (s *session) sendRows(ctx context.Context, p *portal, most int64) (n int64, ended bool, err error) {
	fields := p.prepared.plan.columns()
	ids := s.claims.returnedIDs(fields)
	most = cmp.Or(most, math.MaxInt64)
	var steps turn.Counter
	for n < most {
		rows := relation.BatchOf(ctx, p.result.rows, int(min(most-n, math.MaxInt)))
		if len(rows) == 0 {
			if !p.result.rows.Next(ctx) {
				return n, true, p.result.rows.Err()
			}
			rows = [][]query.Value{p.result.rows.Row()}
		}
		for i, row := range rows {
			steps.Tick(ctx)
			if err := s.reserved.holdRow(ctx, row); err != nil {
				return n, false, err
			}
			if err := s.out.sendRow(ctx, fields, p.formats, row); err != nil {
				return n, false, err
			}
			for _, id := range ids {
				id.sent(row)
			}
			n++
			if i+1 < len(rows) && s.out.Len() < s.out.gathers() {
				continue
			}
			if err := s.out.spillRows(&s.tx.group); err != nil {
				return n, false, err
			}
			s.reserved.release()
		}
	}
	return n, false, nil
}

func number[N ~int | ~int64 | ~uint64](n N) query.Value { return datum.Int(int64(n)) }

func milliseconds(d time.Duration) query.Value { return datum.Int(d.Milliseconds()) }
