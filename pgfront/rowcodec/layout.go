package rowcodec

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/relation"
)

// Layout encodes the rows of one stream. One goroutine at a time uses it.
type Layout struct {
	stream  string
	schema  *state.Schema // nil for a stream of bytes
	columns []relation.Column

	field []byte // scratch space for one field
	free  []byte // empty; its capacity is for the next rows
	last  int    // the size of the previous row
	block int    // the size of the block that free is the end of
}

// maxBlock limits the blocks of memory that rows share.
const maxBlock = 32 << 10

// New returns the layout of a stream, whose name is for errors.
func New(stream string, schema *state.Schema) *Layout {
	return &Layout{stream: stream, schema: schema, columns: Columns(schema)}
}

// Columns describes the declared columns of a stream, or its column data. The caller must not change the list.
func Columns(schema *state.Schema) []relation.Column {
	if schema == nil {
		return relation.DataColumns
	}
	list := make([]relation.Column, len(schema.Columns))
	for i, c := range schema.Columns {
		list[i] = relation.Column{Name: c.Name, Type: datum.OID(c.Type), Modifier: c.Typmod + 1, NotNull: c.NotNull,
			Default: c.DefaultText}
	}
	return list
}

// Columns is the function Columns for this stream.
func (l *Layout) Columns() []relation.Column { return l.columns }

// Index returns the index of a column in Columns, or -1.
func (l *Layout) Index(name string) int {
	return slices.IndexFunc(l.columns, func(c relation.Column) bool { return c.Name == name })
}

// Defaults returns a new row with the default of each column.
func (l *Layout) Defaults() []datum.Value {
	values := make([]datum.Value, len(l.columns))
	if l.schema == nil {
		return values
	}
	var reader datum.StoredReader
	for i, c := range l.schema.Columns {
		if c.Default != nil {
			values[i], _ = reader.Read(datum.OID(c.Type), c.Default) // Check has read it before
		}
	}
	return values
}

// Parse reads the value of column i as a client sends it.
func (l *Layout) Parse(codec *datum.Codec, i int, format int16, field []byte) (datum.Value, error) {
	c := &l.columns[i]
	if c.Typmod() < 0 {
		return codec.Parse(c.Type, format, field)
	}
	return codec.ParseModified(c.Type, c.Typmod(), format, field)
}

// AppendField appends the bytes of a value of column i, which is not null. They are the field of a key.
func (l *Layout) AppendField(buf []byte, i int, v datum.Value) ([]byte, error) {
	return datum.AppendStored(buf, l.columns[i].Type, v)
}

// Encode returns the data of an entry. It takes a value for each column, which has the column's type and modifier. The
// result may be kept; for a stream of bytes it is the value's own memory.
func (l *Layout) Encode(values []datum.Value) ([]byte, error) {
	if l.schema == nil {
		if values[0].IsNull() {
			return nil, NullError(l.stream, l.columns[0].Name)
		}
		return values[0].Bytes(), nil
	}
	l.reserve()
	b := row.NewBuilder(l.free)
	for i, v := range values {
		field, err := l.encodeField(i, v)
		if err != nil {
			return nil, err
		}
		b.Add(field)
	}
	data := b.Bytes()
	if l.last = len(data); l.last <= cap(l.free) {
		l.free = data[l.last:]
	}
	return slices.Clip(data), nil
}

// reserve makes room for a row like the previous one. Blocks grow, so a statement with one row needs none.
func (l *Layout) reserve() {
	if l.last > cap(l.free) && l.last <= maxBlock/8 {
		l.block = min(max(2*l.block, 4*l.last), maxBlock)
		l.free = make([]byte, 0, l.block)
	}
	if l.field == nil {
		l.field = make([]byte, 0, 64)
	}
}

// tagSize is the size of the tag of an added column. The byte after it says that a value follows.
const tagSize = 4

// encodeField returns the field for a value of column i, nil for null. It is valid until the next call.
func (l *Layout) encodeField(i int, v datum.Value) (field []byte, err error) {
	c := &l.schema.Columns[i]
	field = l.field
	if c.Tag != 0 {
		field = append(binary.BigEndian.AppendUint32(field, c.Tag), 1)
	}
	switch {
	case !v.IsNull():
	case c.NotNull:
		return nil, NullError(l.stream, c.Name)
	case c.Tag != 0 && c.Default != nil:
		return field[:tagSize], nil
	default:
		return nil, nil
	}
	if field, err = datum.AppendStored(field, datum.OID(c.Type), v); err != nil {
		return nil, err
	}
	if cap(field) <= maxBlock {
		l.field = field[:0]
	}
	switch {
	case i+1 == l.schema.Key && len(field) > state.KeyMax:
		return nil, l.keyError(c.Name, len(field))
	case c.Tag != 0 && c.Default != nil && bytes.Equal(field[tagSize+1:], c.Default):
		return nil, nil
	}
	return field, nil
}

// NullError is the error for a null in a column that is NOT NULL.
func NullError(stream, column string) error {
	err := pgerror.Newf(pgerrcode.NotNullViolation,
		"null value in column \"%s\" of relation \"%s\" violates not-null constraint", column, stream)
	err.Schema, err.Table, err.Column = "public", stream, column
	return err
}

func (l *Layout) keyError(column string, size int) error {
	err := pgerror.Newf(pgerrcode.ProgramLimitExceeded,
		"key size %d exceeds maximum %d for stream \"%s\"", size, state.KeyMax, l.stream)
	err.Schema, err.Table, err.Column = "public", l.stream, column
	return err.WithHint("Use a hash of the value as the key.")
}
