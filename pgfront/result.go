package pgfront

import (
	"context"
	"encoding/binary"
	"strconv"
	"time"

	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/pgfront/wire"
)

// result is what a statement has come to.
type result struct {
	rows     relation.Rows // nil: it returns none
	tag      string
	counted  bool        // the tag ends in the number of rows
	returned *returned   // of an INSERT whose rows may have to be corrected
	held     *heldResult // of an INSERT whose result is not known yet; then nothing else is set
}

// hasRows reports whether the statement returns rows, even if there are none.
func (r *result) hasRows() bool {
	return r.rows != nil || r.held != nil && r.held.plan.returning != nil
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

// sendRowDescription describes rows; formats are as Bind gave them.
func (s *session) sendRowDescription(fields []query.Field, formats []int16) error {
	buf, mark := s.out.Begin('T')
	buf = binary.BigEndian.AppendUint16(buf, uint16(len(fields)))
	for i, f := range fields {
		var err error
		if buf, err = s.codec.Append(buf, datum.NameOID, datum.TextFormat, datum.String(f.Name)); err != nil {
			return err
		}
		buf = append(buf, 0)
		buf = binary.BigEndian.AppendUint32(buf, uint32(f.TableOID))
		buf = binary.BigEndian.AppendUint16(buf, uint16(f.Column))
		buf = binary.BigEndian.AppendUint32(buf, uint32(f.Type))
		buf = binary.BigEndian.AppendUint16(buf, uint16(f.Size))
		buf = binary.BigEndian.AppendUint32(buf, uint32(f.Typmod))
		buf = binary.BigEndian.AppendUint16(buf, uint16(formatOf(formats, i)))
	}
	s.out.End(buf, mark)
	return nil
}

// formatOf is the format of column i: one format stands for all columns, none
// for text.
func formatOf(formats []int16, i int) int16 {
	switch len(formats) {
	case 0:
		return datum.TextFormat
	case 1:
		return formats[0]
	}
	return formats[i]
}

// sendRow adds a DataRow. One that cannot be encoded leaves no trace.
func (s *session) sendRow(ctx context.Context, fields []query.Field, formats []int16, row []query.Value) error {
	buf, mark := s.out.Begin('D')
	buf, err := s.appendRow(ctx, s.codec, buf, fields, formats, row)
	if err == nil {
		s.out.End(buf, mark)
	}
	return err
}

// appendRow appends a row as a DataRow and COPY's binary format have it: the number of values, and then each value
// after its length. The binary forms of an entry's id and data are made here, since scans consist of them.
func (s *session) appendRow(ctx context.Context, codec *query.Codec, buf []byte, fields []query.Field, formats []int16, row []query.Value) ([]byte, error) {
	be := binary.BigEndian
	buf = be.AppendUint16(buf, uint16(len(fields)))
	for i := range fields {
		switch v, typ, format := row[i], fields[i].Type, formatOf(formats, i); {
		case v.IsNull():
			buf = be.AppendUint32(buf, ^uint32(0))
		case format == datum.BinaryFormat && typ == datum.Int8OID:
			buf = be.AppendUint64(be.AppendUint32(buf, 8), uint64(v.Int()))
		case format == datum.BinaryFormat && typ == datum.ByteaOID:
			buf = append(be.AppendUint32(buf, uint32(len(v.Str()))), v.Str()...)
		default:
			at := len(buf)
			var err error
			if buf, err = s.appendValue(ctx, codec, append(buf, 0, 0, 0, 0), typ, format, v); err != nil {
				return nil, err
			}
			be.PutUint32(buf[at:], uint32(len(buf)-at-4))
		}
	}
	return buf, nil
}

// appendValue appends a value in a format. A large document takes its time, and may be cancelled.
func (s *session) appendValue(ctx context.Context, codec *query.Codec, buf []byte, typ query.OID, format int16, v query.Value) ([]byte, error) {
	if !query.SlowToEncode(typ, v) {
		return codec.Append(buf, typ, format, v)
	}
	own := *codec // the session goes on with the other
	out, err := s.server.memory.RunDetached(ctx, func() (query.Value, error) {
		b, err := own.Append(nil, typ, format, v)
		return datum.Bytes(b), err
	})
	return append(buf, out.Bytes()...), err
}

func (s *session) sendTag(tag string) { writeTag(&s.out, tag) }

func writeTag(out *wire.Buffer, tag string) {
	buf, mark := out.Begin('C')
	out.End(append(append(buf, tag...), 0), mark)
}

// countedTag is a tag with a number of rows.
func countedTag(tag string, n int64) string { return tag + " " + strconv.FormatInt(n, 10) }

// sendRows sends up to most rows of a portal, all if most is 0; it returns how many, and
// whether that was the end.
func (s *session) sendRows(ctx context.Context, p *portal, most int64) (n int64, ended bool, err error) {
	fields := p.prepared.plan.columns()
	ids := s.claims.returnedIDs(fields)
	for most == 0 || n < most {
		if !p.result.rows.Next(ctx) {
			return n, true, p.result.rows.Err()
		}
		row := p.result.rows.Row()
		if err := s.reserved.holdRow(ctx, row); err != nil {
			return n, false, err
		}
		if err := s.sendRow(ctx, fields, p.formats, row); err != nil {
			return n, false, err
		}
		for _, id := range ids {
			id.sent(row)
		}
		n++
		if err := s.spill(); err != nil {
			return n, false, err
		}
		s.reserved.release()
	}
	return n, false, nil
}

func number[N ~int | ~int64 | ~uint64](n N) query.Value { return datum.Int(int64(n)) }

func milliseconds(d time.Duration) query.Value { return datum.Int(d.Milliseconds()) }
