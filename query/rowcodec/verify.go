package rowcodec

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// Verifier checks rows that come from outside, as in a restore. A Decoder trusts its input, so each value must be
// exactly what Encode would have written. One goroutine at a time uses a Verifier.
type Verifier struct {
	schema *state.Schema
	codec  *datum.Codec
	buf    []byte
}

// NewVerifier returns an error unless CREATE STREAM and ALTER STREAM could have made the types and defaults of a
// schema, which may be nil.
func NewVerifier(schema *state.Schema) (*Verifier, error) {
	if err := Check(schema); err != nil {
		return nil, errors.New(message(err))
	}
	v := &Verifier{schema: schema, codec: datum.NewCodec(datum.DefaultStyle(), nil)}
	for i := 0; schema != nil && i < len(schema.Columns); i++ {
		if err := v.verifyColumn(&schema.Columns[i]); err != nil {
			return nil, fmt.Errorf("column %q: %w", schema.Columns[i].Name, err)
		}
	}
	return v, nil
}

// literal matches a constant and its type, as pg_get_expr prints them. The text of a default must be checked, because
// tools execute it as SQL.
var literal = regexp.MustCompile(`^(?:true|false|[-+.0-9eE]+|'(?:[^']|'')*'::(.+))$`)

// verifyColumn checks each definition in the history of a column. Only a column of a table can have become NOT NULL
// later.
func (v *Verifier) verifyColumn(c *state.Column) error {
	history := c.History()
	if !v.schema.Table && c.Tag != 0 && history[0].NotNull && history[0].Default == nil {
		return errors.New("it was added as NOT NULL without a default")
	}
	var then *state.Column
	for n, d := range history {
		switch t := datum.OID(d.Type); {
		case !datum.Storable(t) || !validTypmod(t, d.Typmod):
			return fmt.Errorf("%d is no modifier of type %s", d.Typmod, datum.TypeName(t))
		case then != nil && (!Widens(then, t, d.Typmod) || (d.NotNull && !then.NotNull && !v.schema.Table)):
			return errors.New("it accepts fewer values than before")
		}
		then = &state.Column{Type: d.Type, Typmod: d.Typmod, NotNull: d.NotNull, Former: history[:n]}
		if err := v.verifyDefault(then, d); err != nil {
			return err
		}
	}
	return nil
}

func (v *Verifier) verifyDefault(c *state.Column, d state.Definition) error {
	if d.Default == nil { // package rowrule verifies a computed default
		return nil
	}
	if parts := literal.FindStringSubmatch(d.DefaultText); parts != nil && d.Default != nil {
		switch parts[1] { // the text keeps its type when the column is widened
		case "", "smallint", "integer", "bigint", "numeric", "text", "character varying", datum.FormatType(datum.OID(c.Type), -1):
			return v.verifyValue(c, d.Default)
		}
	}
	return errors.New("its default is not a constant")
}

func validTypmod(t datum.OID, typmod int32) bool {
	if element := datum.ElemType(t); element != 0 {
		t = element
	}
	switch {
	case typmod < 0:
		return typmod == -1
	case t == datum.VarcharOID, t == datum.BPCharOID:
		return 4 < typmod && typmod <= 4+10<<20
	case t == datum.NumericOID:
		precision, scale := datum.NumericTypmod(typmod)
		return 1 <= precision && precision <= 1000 && -1000 <= scale && scale <= 1000
	case t == datum.TimestampOID, t == datum.TimestamptzOID, t == datum.TimeOID:
		return typmod <= timeDigitsMax
	}
	return t == datum.IntervalOID
}

// Verify returns an error unless data is a valid row of the stream. It accepts fields that a Decoder ignores, because
// a stream has such fields if its catalog has lost a column in a recovery.
func (v *Verifier) Verify(data []byte) (err error) {
	schema := v.schema
	if schema == nil {
		return nil
	}
	for i := 0; i < len(schema.Columns) || len(data) > 0; i++ {
		var field []byte
		if field, data, err = row.Cut(data); err != nil {
			return err
		}
		if i >= len(schema.Columns) {
			continue
		}
		if err := v.verifyField(i, field); err != nil {
			return fmt.Errorf("%w: column %q: %w", row.ErrMalformed, schema.Columns[i].Name, err)
		}
	}
	return nil
}

var errNull = errors.New("it is null")

func (v *Verifier) verifyField(i int, field []byte) error {
	schema := v.schema
	switch c := &schema.Columns[i]; {
	case c.Tag == 0 && field == nil && c.NotNull && !c.BecameNotNull():
		// A column that became NOT NULL later may have nulls that arrived during the change.
		return errNull
	case field == nil:
		return nil
	case i+1 == schema.Key && len(field) > state.KeyMax:
		return errors.New("it is too long for a key")
	case i+1 == schema.Version && len(field) == 8 && int64(binary.BigEndian.Uint64(field)) < 1:
		return errors.New("it is not positive")
	case i+1 == schema.Version && len(field) == 8 && binary.BigEndian.Uint64(field) > 1 && schema.IsUnique():
		return errors.New("the key is unique, so it must be 1")
	case c.Tag == 0:
		return v.verifyValue(c, field)
	case len(field) < state.TagSize || len(field) > state.TagSize && field[state.TagSize] != 1:
		return errors.New("it has no tag")
	case binary.BigEndian.Uint32(field) != c.Tag:
		return nil
	case len(field) > state.TagSize:
		return v.verifyValue(c, field[state.TagSize+1:])
	case c.NotNull && !c.BecameNotNull():
		return errNull
	}
	return nil
}

func (v *Verifier) verifyValue(c *state.Column, stored []byte) error {
	value, err := v.codec.ParseModified(datum.OID(c.Type), c.Typmod, datum.BinaryFormat, binaryForm(c, stored))
	if err == nil {
		v.buf, err = AppendValue(v.buf[:0], c, value)
	}
	switch {
	case err == nil && bytes.Equal(v.buf, stored):
	case datum.StoredOutOfRange(datum.OID(c.Type), stored):
	case err != nil:
		return errors.New(message(err))
	default:
		return errors.New("its value is not in the stored form")
	}
	return nil
}

// message returns the text of an error without a SQLSTATE.
func message(err error) string {
	if told, ok := errors.AsType[*pgerror.Error](err); ok {
		return told.Printable().Message
	}
	return err.Error()
}
