package rowcodec

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/datum"
)

// Verifier checks rows that come from outside, as in a restore. A Decoder trusts its input, so each value must be
// exactly what Encode would have written. One goroutine at a time uses a Verifier.
type Verifier struct {
	layout *Layout
	codec  *datum.Codec
	buf    []byte
}

// NewVerifier returns an error unless CREATE STREAM and ALTER STREAM could have made the types and defaults of a
// schema, which may be nil.
func NewVerifier(schema *state.Schema) (*Verifier, error) {
	if err := Check(schema); err != nil {
		return nil, errors.New(message(err))
	}
	v := &Verifier{layout: New("", schema), codec: datum.NewCodec(datum.DefaultStyle(), nil)}
	for i := 0; schema != nil && i < len(schema.Columns); i++ {
		if err := v.verifyColumn(i); err != nil {
			return nil, fmt.Errorf("column %q: %w", schema.Columns[i].Name, err)
		}
	}
	return v, nil
}

// literal matches a constant as pg_get_expr prints it, and its type. Tools run that text.
var literal = regexp.MustCompile(`^(?:true|false|[-+.0-9eE]+|'(?:[^']|'')*'::(.+))$`)

func (v *Verifier) verifyColumn(i int) error {
	c := &v.layout.schema.Columns[i]
	switch {
	case !validTypmod(datum.OID(c.Type), c.Typmod):
		return fmt.Errorf("%d is no modifier of type %s", c.Typmod, datum.TypeName(datum.OID(c.Type)))
	case c.Default == nil && c.NotNull && c.Tag != 0:
		return errors.New("it was added as NOT NULL without a default")
	case c.Default == nil && c.DefaultText == "":
		return nil
	}
	if parts := literal.FindStringSubmatch(c.DefaultText); parts != nil && c.Default != nil {
		switch parts[1] {
		case "", "integer", "bigint", "numeric", datum.FormatType(datum.OID(c.Type), -1):
			return v.verifyValue(i, c.Default)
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
		return typmod <= 6
	}
	return t == datum.IntervalOID
}

// Verify returns an error unless data is a row of the stream. Fields that a Decoder ignores are accepted: a stream has
// them if its catalog has lost a column in a recovery.
func (v *Verifier) Verify(data []byte) (err error) {
	schema := v.layout.schema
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
	schema := v.layout.schema
	switch c := &schema.Columns[i]; {
	case c.Tag == 0 && field == nil && c.NotNull:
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
		return v.verifyValue(i, field)
	case len(field) < tagSize || len(field) > tagSize && field[tagSize] != 1:
		return errors.New("it has no tag")
	case binary.BigEndian.Uint32(field) != c.Tag:
		return nil
	case len(field) > tagSize:
		return v.verifyValue(i, field[tagSize+1:])
	case c.NotNull:
		return errNull
	}
	return nil
}

func (v *Verifier) verifyValue(i int, stored []byte) error {
	value, err := v.layout.Parse(v.codec, i, datum.BinaryFormat, stored)
	if err == nil {
		v.buf, err = v.layout.AppendField(v.buf[:0], i, value)
	}
	switch {
	case err != nil && datum.StoredOutOfRange(v.layout.columns[i].Type, stored):
	case err != nil:
		return errors.New(message(err))
	case !bytes.Equal(v.buf, stored):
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
