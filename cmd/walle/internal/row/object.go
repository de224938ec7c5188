package row

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/walle-log/walle/query/datum"
)

// Object is a row that was read from JSON.
type Object struct {
	System  []Member // entry_id, term and appended_at if the object is an entry, otherwise nil
	Members []Member // the others, in their order
}

// Member is a member of a JSON object. Its value is parsed only once the column's type is known, so that a json value
// keeps its text.
type Member struct {
	Name  string
	JSON  string // the value, as valid JSON
	exact string // the value as SQL writes it, or ""
	bytea string // the bytes of an entry as SQL writes them, or ""
}

// ErrNoObject means that a line is not valid JSON, or a value other than an object.
var ErrNoObject = errors.New("expected a JSON object")

var entryHead = regexp.MustCompile(`^\{"entry_id":\d+,"term":\d+,"appended_at":"[-\d]+T[:.\d]+Z",`)

// IsEntry reports whether a line begins like the output of AppendEntry.
func IsEntry(line string) bool {
	return strings.HasPrefix(line, `{"entry_id":`) && entryHead.MatchString(line)
}

// ParseObject reads an object or an entry. isBytea reports whether the destination's column with a given name is a
// bytea.
func ParseObject(line string, isBytea func(column string) bool) (o Object, err error) {
	if !utf8.ValidString(line) {
		return o, errors.New("the text is not UTF-8")
	}
	if o.Members, err = splitObject(line); err == nil {
		o.Members, err = takeExact(o.Members)
	}
	if err != nil || !IsEntry(line) {
		return o, err
	}
	o.System, o.Members = o.Members[:systemColumns], o.Members[systemColumns:]
	if len(o.Members) == 2 && o.Members[1].Name == decodedKey { // drop that member, which only repeats the bytes
		o.Members = o.Members[:1]
	}
	if len(o.Members) == 1 && o.Members[0].IsString() {
		err = o.Members[0].takeBytes(isBytea)
	}
	return o, err
}

// HasOnly reports whether the object has a member for a column, and no other.
func (o Object) HasOnly(column string) bool {
	return len(o.Members) == 1 && o.Members[0].Name == column
}

// NewDecoder returns a decoder that accepts all that PostgreSQL's type json does.
func NewDecoder(from io.Reader) *jsontext.Decoder { return jsontext.NewDecoder(from, lenient...) }

var lenient = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

// textDecoder reads JSON from a string. It is reused, since a load needs one for each row.
type textDecoder struct {
	jsontext.Decoder
	buffer bytes.Buffer
	text   string

	members int // the number of members in the last object, as a guess for the next
}

var textDecoders = sync.Pool{New: func() any { return new(textDecoder) }}

func (d *textDecoder) reset(text string) {
	d.text = text
	d.buffer.Reset()
	d.buffer.WriteString(text)
	d.Reset(&d.buffer, lenient...)
}

// value returns the next name or value, as a part of the text.
func (d *textDecoder) value() (string, error) {
	value, err := d.ReadValue()
	if err != nil {
		return "", err
	}
	end := int(d.InputOffset())
	return d.text[end-len(value) : end], nil
}

// splitObject returns the members of an object, or ErrNoObject.
func splitObject(text string) (members []Member, err error) {
	d := textDecoders.Get().(*textDecoder)
	defer textDecoders.Put(d)
	d.reset(text)
	if begin, err := d.ReadToken(); err != nil || begin.Kind() != '{' {
		return nil, ErrNoObject
	}
	members = make([]Member, 0, d.members)
	for d.PeekKind() == '"' {
		var m Member
		key, err := d.value()
		if err == nil {
			m.JSON, err = d.value()
		}
		if err != nil {
			return nil, ErrNoObject
		}
		if m.Name, err = unquote(key); err != nil {
			return nil, err
		}
		members = append(members, m)
	}
	if _, err := d.ReadToken(); err != nil || strings.Trim(text[d.InputOffset():], " \t\r\n") != "" {
		return nil, ErrNoObject
	}
	d.members = len(members)
	return members, nil
}

// unquote returns the text of a valid string.
func unquote(quoted string) (string, error) {
	if !strings.Contains(quoted, `\`) {
		return quoted[1 : len(quoted)-1], nil
	}
	text, err := jsontext.AppendUnquote(nil, quoted)
	if err != nil {
		return "", errors.New(`a string has half a character: an escape from \ud800 to \udfff without its partner`)
	}
	return string(text), nil
}

// takeExact removes the member "walle.exact", and assigns its values to the members that it names.
func takeExact(members []Member) ([]Member, error) {
	last := len(members) - 1
	if last < 0 || members[last].Name != exactKey || members[last].JSON[0] != '{' {
		return members, nil
	}
	listed, err := splitObject(members[last].JSON)
	exact := make(map[string]string)
	for _, m := range listed {
		if m.IsString() && err == nil {
			exact[m.Name], err = unquote(m.JSON)
		}
	}
	for i := range last {
		members[i].exact = exact[members[i].Name]
	}
	return members[:last], err
}

// takeBytes decodes the only member of an entry as bytes, if its column is a bytea.
func (m *Member) takeBytes(isBytea func(column string) bool) error {
	name, encoded := m.Name, false
	if !isBytea(name) {
		if name, encoded = strings.CutSuffix(name, base64Suffix); !encoded || !isBytea(name) {
			return nil
		}
	}
	text, err := unquote(m.JSON)
	data := []byte(text)
	if encoded && err == nil {
		data, err = base64.StdEncoding.DecodeString(text)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", m.Name, err)
	}
	m.Name, m.bytea = name, `\x`+hex.EncodeToString(data)
	return nil
}

// IsString reports whether the value is a string of JSON.
func (m Member) IsString() bool { return m.JSON[0] == '"' }

// IsNumber reports whether the value is a number of JSON.
func (m Member) IsNumber() bool { return m.JSON[0] == '-' || m.JSON[0] >= '0' && m.JSON[0] <= '9' }

// Text returns the value as input text for the type t.
func (m Member) Text(t datum.OID) (text string, null bool, err error) {
	switch {
	case m.bytea != "":
		text = m.bytea
	case m.exact != "" && m.agreesWithExact(uint32(t)):
		text = m.exact
	case m.JSON == "null":
		null = true
	case isJSON(uint32(t)):
		text = m.JSON
	case m.IsString():
		text, err = unquote(m.JSON)
	case m.JSON[0] == '[' && datum.ElemType(t) != 0:
		text, err = arrayLiteral(m.JSON, isJSON(uint32(datum.ElemType(t))))
	default:
		text = m.JSON
	}
	return text, null, err
}

// agreesWithExact reports whether the member's JSON still matches its exact value. A filter such as jq may have
// changed the JSON and left the exact value as it was.
func (m Member) agreesWithExact(oid uint32) bool {
	e := encoder{types: pgtype.NewMap()}
	e.value(oid, []byte(m.exact))
	return bytes.Equal(compact(e.out), compact([]byte(m.JSON)))
}

var elementEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// arrayLiteral writes a valid array as SQL does. An inner array is a dimension, unless the elements are JSON.
func arrayLiteral(text string, ofJSON bool) (string, error) {
	d := textDecoders.Get().(*textDecoder)
	defer textDecoders.Put(d)
	d.reset(text)
	literal, err := d.appendArray(nil, ofJSON)
	return string(literal), err
}

func (d *textDecoder) appendArray(to []byte, ofJSON bool) (_ []byte, err error) {
	_, err = d.ReadToken()
	to = append(to, '{')
	for first := true; err == nil && d.PeekKind() != ']'; first = false {
		if !first {
			to = append(to, ',')
		}
		if d.PeekKind() == '[' && !ofJSON {
			to, err = d.appendArray(to, ofJSON)
		} else {
			to, err = d.appendElement(to, ofJSON)
		}
	}
	if err == nil {
		_, err = d.ReadToken()
	}
	return append(to, '}'), err
}

func (d *textDecoder) appendElement(to []byte, ofJSON bool) ([]byte, error) {
	element, err := d.value()
	switch {
	case element == "null":
		return append(to, "NULL"...), nil
	case strings.HasPrefix(element, `"`) && !ofJSON:
		element, err = unquote(element)
	}
	return append(to, `"`+elementEscapes.Replace(element)+`"`...), err
}
