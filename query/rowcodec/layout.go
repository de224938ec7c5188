package rowcodec

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// Layout encodes the rows of one stream. One goroutine at a time uses it.
type Layout struct {
	stream  string
	schema  *state.Schema // nil for a stream of bytes
	columns []relation.Column

	field []byte // scratch space for one field
	free  []byte // an empty slice whose capacity is used for the next rows
	last  int    // the size of the previous row
	block int    // the size of the block that the slice free points into
}

// maxBlock limits the blocks of memory that rows share.
const maxBlock = 32 << 10

// New returns the layout of a stream. The stream's name is used only in errors.
func New(stream string, schema *state.Schema) *Layout {
	return &Layout{stream: stream, schema: schema, columns: Columns(schema)}
}

// visible yields the columns that have not been dropped. For each, it yields the index in Columns, and the index of
// its stored field.
func visible(schema *state.Schema) iter.Seq2[int, int] {
	return func(yield func(int, int) bool) {
		index := 0
		for field := range schema.Columns {
			if schema.Columns[field].Dropped {
				continue
			}
			if !yield(index, field) {
				return
			}
			index++
		}
	}
}

// Columns describes the declared columns of a stream that have not been dropped. For a nil schema, it returns the
// single column data. The caller must not change the list.
func Columns(schema *state.Schema) []relation.Column {
	if schema == nil {
		return relation.DataColumns
	}
	list := make([]relation.Column, schema.Visible(len(schema.Columns)))
	for i, field := range visible(schema) {
		c := &schema.Columns[field]
		list[i] = relation.Column{Name: c.Name, Type: datum.OID(c.Type), Modifier: c.Typmod + 1, NotNull: c.NotNull,
			Default: c.DefaultText, Computed: c.Current().IsComputed(), Added: c.Tag != 0}
	}
	return list
}

// Columns returns the result of the package-level function Columns for this stream.
func (l *Layout) Columns() []relation.Column { return l.columns }

// Rename gives a declared column another name in this layout.
func (l *Layout) Rename(index int, name string) { l.columns[index].Name = name }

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
	for i, field := range visible(l.schema) {
		if c := &l.schema.Columns[field]; c.Default != nil {
			values[i], _ = ReadValue(c, c.Default) // Check has read it before
		}
	}
	return values
}

// Fields returns the stored fields of the columns that are marked in the slice used.
func (l *Layout) Fields(used []bool) row.Set {
	var fields []int
	for i, field := range visible(l.schema) {
		if used[i] {
			fields = append(fields, field)
		}
	}
	return row.SetOf(fields...)
}

// Encode returns the data of an entry. It takes one value for each of Columns, and each value must have its column's
// type and modifier. The caller may keep the result. For a stream of bytes, the result shares the memory of the value.
func (l *Layout) Encode(values []datum.Value) ([]byte, error) {
	if l.schema == nil {
		if values[0].IsNull() {
			return nil, NullError(l.stream, l.columns[0].Name)
		}
		return values[0].Bytes(), nil
	}
	l.reserve()
	b := row.NewBuilder(l.free)
	for i := range l.schema.Columns {
		v := datum.Null
		if !l.schema.Columns[i].Dropped {
			v, values = values[0], values[1:]
		}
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
	return slices.Clip(data), l.checkKeySizes(data)
}

// reserve makes room for a row of the same size as the previous one. Blocks start small and grow, so a statement with
// a single row allocates no block.
func (l *Layout) reserve() {
	if l.last > cap(l.free) && l.last <= maxBlock/8 {
		l.block = min(max(2*l.block, 4*l.last), maxBlock)
		l.free = make([]byte, 0, l.block)
	}
	if l.field == nil {
		l.field = make([]byte, 0, 64)
	}
}

// encodeField returns field i for a value, nil for null. It is valid until the next call.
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
	case c.Tag != 0 && c.Missing() != nil:
		return field[:state.TagSize], nil
	default:
		return nil, nil
	}
	if field, err = AppendValue(field, c, v); err != nil {
		return nil, err
	}
	if cap(field) <= maxBlock {
		l.field = field[:0]
	}
	switch {
	case i+1 == l.schema.Key && len(field) > state.KeyMax:
		return nil, l.keyError(c.Name, len(field))
	case c.Tag != 0 && c.Missing() != nil && bytes.Equal(field[state.TagSize+1:], c.Missing()):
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
