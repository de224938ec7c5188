package datum

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// Format codes of the protocol.
const (
	TextFormat   int16 = 0
	BinaryFormat int16 = 1
)

// Codec converts values from and to their text and binary forms. It holds the session's settings that affect those
// forms, such as DateStyle, and must be replaced or Reset when one changes. One goroutine at a time uses it.
type Codec struct {
	Now    Clock     // for 'now', 'today' …
	Client *Encoding // of texts in Parse and Append; nil: UTF-8
	Room   Room      // nil: values need no reservation
	style  Style
	names  Names
	second secondText
	// reprinter is made for the first jsonb that is parsed.
	reprinter  *jsonReprinter
	unreserved int64 // bytes that Build has allowed since its last reservation
}

// NewCodec makes a codec. names may be nil; OIDs of objects then print as numbers.
func NewCodec(style Style, names Names) *Codec { return &Codec{style: style, names: names} }

// Reset gives the codec other settings, and drops what it has kept of earlier values.
func (c *Codec) Reset(style Style) {
	*c = Codec{Now: c.Now, Client: c.Client, Room: c.Room, style: style, names: c.names}
}

// Style returns the settings that the codec was made with.
func (c *Codec) Style() Style { return c.style }

// Names resolves the objects behind the reg* types (regclass, regtype …).
type Names interface {
	// ObjectName returns the name to print for an OID of the given reg* type.
	ObjectName(typ, oid OID) (string, bool)
	// ObjectOID finds an object by what was written; the error is PostgreSQL's.
	ObjectOID(typ OID, name string) (OID, error)
}

// Parse reads a value in text or binary form, as parameters come in Bind.
func (c *Codec) Parse(typ OID, format int16, data []byte) (Value, error) {
	switch format {
	case TextFormat:
		return c.parseClientText(typ, data)
	case BinaryFormat:
		return c.parseBinary(typ, data)
	}
	return Null, pgerror.Newf(pgerrcode.InvalidParameterValue, "unsupported format code: %d", format)
}

// parseClientText reads a text as the client has encoded it.
func (c *Codec) parseClientText(typ OID, data []byte) (Value, error) {
	if c.Client == nil {
		if err := ValidText(data); err != nil {
			return Null, err
		}
		if v, ok := c.usualArgument(typ, data); ok {
			return v, nil
		}
		return c.ParseText(typ, string(data))
	}
	text, err := c.Client.Decode(data)
	if err != nil {
		return Null, err
	}
	return c.ParseText(typ, string(text))
}

// ParseArgument is Parse for a valid text in UTF-8.
func (c *Codec) ParseArgument(typ OID, text string) (Value, error) {
	if v, ok := c.usualArgument(typ, String(text).Bytes()); ok {
		return v, nil
	}
	return c.ParseText(typ, text)
}

// usualArgument is a fast path for the common forms of the types whose input functions are slow. ok is false for any
// other input.
func (c *Codec) usualArgument(typ OID, data []byte) (v Value, ok bool) {
	switch typ {
	case DateOID, TimestampOID, TimestamptzOID:
		return c.parseISO(typ, Bytes(data).Str())
	case JSONBOID:
		return c.smallDocument(data)
	}
	return Null, false
}

// smallDocument reads a short jsonb without building its tree, since most such values are only stored in a row.
func (c *Codec) smallDocument(data []byte) (v Value, ok bool) {
	if len(data) > 4<<10 {
		return Null, false
	}
	if c.reprinter == nil {
		c.reprinter = new(jsonReprinter)
	}
	p := c.reprinter
	printed, ok := p.reprint(Bytes(data).Str())
	p.rest = "" // clear the remaining input and the members, which point into the client's message
	clear(p.members[:cap(p.members)])
	if !ok {
		return Null, false
	}
	return new(jsonText).set(string(printed)), true
}

// Append appends v, which must not be null, in a format, as results and COPY have it.
func (c *Codec) Append(buf []byte, typ OID, format int16, v Value) ([]byte, error) {
	switch {
	case format != TextFormat:
		return c.AppendBinary(buf, typ, v)
	case v.kind == KindRecord || v.kind == KindArray:
		return c.appendNested(buf, typ, v)
	}
	return c.Client.EncodeFrom(c.AppendText(buf, typ, v), len(buf))
}

// appendNested is Append for a row or an array. It recovers from the panic with which quoting.text refuses a text that is
// too long.
func (c *Codec) appendNested(buf []byte, typ OID, v Value) (_ []byte, err error) {
	defer pgerror.Recover(&err)
	return c.Client.EncodeFrom(c.AppendText(buf, typ, v), len(buf))
}
