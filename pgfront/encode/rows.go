package encode

import (
	"context"
	"encoding/binary"

	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
)

// Rows encodes rows for a client. One goroutine at a time uses it.
type Rows struct {
	codec  *query.Codec
	memory *memory.Limit // the node's memory limit
}

// Codec returns the codec of the values.
func (e Rows) Codec() *query.Codec { return e.codec }

// Detached returns an encoder for use by another goroutine. That goroutine must use it only for numbers and times.
func (e Rows) Detached() Rows {
	return Rows{datum.NewCodec(e.codec.Style(), nil), e.memory}
}

// NewRows returns an encoder. The parameter node is the node's memory limit, which is charged for large values.
func NewRows(codec *query.Codec, node *memory.Limit) Rows { return Rows{codec, node} }

// WriteRow adds a DataRow message. If the row cannot be encoded, it adds nothing.
func (e Rows) WriteRow(ctx context.Context, out *wire.Buffer, fields []query.Field, formats []int16, row []query.Value) error {
	buf, mark := out.Begin('D')
	buf, err := e.AppendRow(ctx, buf, fields, formats, row)
	if err == nil {
		out.End(buf, mark)
	}
	return err
}

// AppendRow appends a row in the layout of DataRow and of COPY's binary format: the number of values, then each value
// preceded by its length. It encodes binary ids and entry data inline, since those make up most scans.
func (e Rows) AppendRow(ctx context.Context, buf []byte, fields []query.Field, formats []int16, row []query.Value) ([]byte, error) {
	be := binary.BigEndian
	buf = be.AppendUint16(buf, uint16(len(fields)))
	for i := range fields {
		switch v, typ, format := row[i], fields[i].Type, FormatOf(formats, i); {
		case v.IsNull():
			buf = be.AppendUint32(buf, ^uint32(0))
		case format == datum.BinaryFormat && typ == datum.Int8OID:
			buf = be.AppendUint64(be.AppendUint32(buf, 8), uint64(v.Int()))
		case format == datum.BinaryFormat && typ == datum.ByteaOID:
			buf = append(be.AppendUint32(buf, uint32(len(v.Str()))), v.Str()...)
		default:
			at := len(buf)
			var err error
			if buf, err = e.AppendValue(ctx, append(buf, 0, 0, 0, 0), typ, format, v); err != nil {
				return nil, err
			}
			be.PutUint32(buf[at:], uint32(len(buf)-at-4))
		}
	}
	return buf, nil
}

// AppendValue appends a value in a format. Encoding a large document can be slow, and can be cancelled through ctx.
func (e Rows) AppendValue(ctx context.Context, buf []byte, typ query.OID, format int16, v query.Value) ([]byte, error) {
	if !query.SlowToEncode(typ, v) {
		return e.codec.Append(buf, typ, format, v)
	}
	own := *e.codec // use a copy, because the session keeps using the original
	out, err := e.memory.RunDetached(ctx, func() (query.Value, error) {
		b, err := own.Append(nil, typ, format, v)
		return datum.Bytes(b), err
	})
	return append(buf, out.Bytes()...), err
}

// FormatOf returns the format of column i. A single format applies to all columns, and an empty list means text.
func FormatOf(formats []int16, i int) int16 {
	switch len(formats) {
	case 0:
		return datum.TextFormat
	case 1:
		return formats[0]
	}
	return formats[i]
}
