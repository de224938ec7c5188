package row

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/walle-log/walle/pgfront/query/datum"
)

// Object is a row that was read from JSON.
type Object struct {
	System  []Member // entry_id, term and appended_at if the object is an entry, otherwise nil
	Members []Member // the others, in their order
}

// Member is a member of an object. Its value is parsed only for a column, so that a json keeps its text.
type Member struct {
	Name  string
	JSON  string // valid
	exact string // the value as SQL writes it, or ""
	bytea string // the same for the bytes of an entry
}

// ErrNoObject means that a line is not valid JSON, or a value other than an object.
var ErrNoObject = errors.New("expected a JSON object")

var entryHead = regexp.MustCompile(`^\{"entry_id":\d+,"term":\d+,"appended_at":"[-\d]+T[:.\d]+Z",`)

// IsEntry reports whether a line begins like those of AppendEntry.
func IsEntry(line string) bool {
	return strings.HasPrefix(line, `{"entry_id":`) && entryHead.MatchString(line)
}

// ParseObject reads an object or an entry. isBytea reports whether the reader has a column of that type by a name.
func ParseObject(line string, isBytea func(column string) bool) (o Object, err error) {
	text := skipSpace(line)
	switch {
	case !utf8.ValidString(text): // package json would replace the bytes silently
		return o, errors.New("the text is not UTF-8")
	case !strings.HasPrefix(text, "{") || !json.Valid([]byte(text)):
		return o, ErrNoObject
	}
	if o.Members, err = splitObject(text); err == nil {
		o.Members, err = takeExact(o.Members)
	}
	if err != nil || !IsEntry(line) {
		return o, err
	}
	o.System, o.Members = o.Members[:systemColumns], o.Members[systemColumns:]
	if len(o.Members) == 1 && o.Members[0].IsString() {
		err = o.Members[0].takeBytes(isBytea)
	}
	return o, err
}

// HasOnly reports whether the object has a member for a column, and no other.
func (o Object) HasOnly(column string) bool {
	return len(o.Members) == 1 && o.Members[0].Name == column
}

// splitObject returns the members of a valid object.
func splitObject(text string) (members []Member, err error) {
	for text = skipSpace(text[1:]); text[0] != '}'; text = skipSpace(strings.TrimPrefix(text, ",")) {
		var key string
		var m Member
		key, text = cutValue(text)
		m.JSON, text = cutValue(skipSpace(text[len(":"):]))
		if m.Name, err = unquote(key); err != nil {
			return nil, err
		}
		members = append(members, m)
	}
	return members, nil
}

// cutValue returns the value with which a part of valid JSON begins, and what follows it and its spaces.
func cutValue(text string) (value, rest string) {
	end := 0
	if !strings.ContainsRune(`"[{`, rune(text[0])) {
		end = strings.IndexAny(text, ",]} \t\r\n")
	}
	for depth := 0; end == 0 || depth > 0; end++ {
		switch text[end] {
		case '[', '{':
			depth++
		case ']', '}':
			depth--
		case '"':
			for end++; text[end] != '"'; end++ {
				if text[end] == '\\' {
					end++
				}
			}
		}
	}
	return text[:end], skipSpace(text[end:])
}

func skipSpace(text string) string {
	for text != "" && (text[0] == ' ' || text[0] == '\t' || text[0] == '\r' || text[0] == '\n') {
		text = text[1:]
	}
	return text
}

// unquote returns the text of a valid string.
func unquote(quoted string) (text string, err error) {
	if !strings.Contains(quoted, `\`) {
		return quoted[1 : len(quoted)-1], nil
	}
	if err := json.Unmarshal([]byte(quoted), &text); err != nil || !strings.ContainsRune(text, utf8.RuneError) {
		return text, err
	}
	// Package json replaces half a character silently. PostgreSQL's parser refuses it, and also a zero byte.
	if _, err := datum.ParseRawJSON(strings.ReplaceAll(quoted, `\u0000`, `\u0001`)); err != nil {
		return "", errors.New(`a string has half a character: an escape from \ud800 to \udfff without its partner`)
	}
	return text, nil
}

// takeExact removes the member with the exact values, and gives them to the members that it names.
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

// takeBytes reads the only member of an entry as bytes, if it is meant for a bytea.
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

// Text returns the value as the input of a type.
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

// agreesWithExact is false if a filter such as jq has changed the value, and left the exact one as it was.
func (m Member) agreesWithExact(oid uint32) bool {
	e := encoder{types: pgtype.NewMap()}
	e.value(oid, []byte(m.exact))
	return bytes.Equal(compact(e.out), compact([]byte(m.JSON)))
}

var elementEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// arrayLiteral writes a valid array as SQL does. An inner array is a dimension, unless the elements are JSON.
func arrayLiteral(text string, ofJSON bool) (_ string, err error) {
	var b strings.Builder
	for ; text != ""; text = skipSpace(text) {
		if i := strings.IndexByte("[],", text[0]); i > 0 || i == 0 && (!ofJSON || b.Len() == 0) {
			b.WriteByte("{},"[i])
			text = text[1:]
			continue
		}
		var element string
		switch element, text = cutValue(text); {
		case element == "null":
			b.WriteString("NULL")
			continue
		case element[0] == '"' && !ofJSON:
			if element, err = unquote(element); err != nil {
				return "", err
			}
		}
		b.WriteString(`"` + elementEscapes.Replace(element) + `"`)
	}
	return b.String(), nil
}

// EscapeWarning returns a warning if a text for a type is a bytea in PostgreSQL's escape format that does not stand
// for its own bytes. Otherwise it returns "".
func EscapeWarning(t datum.OID, text string) string {
	if t != datum.ByteaOID || !strings.Contains(text, `\`) || strings.HasPrefix(text, `\x`) {
		return ""
	}
	return `its backslashes are read as in SQL, where \\ is one backslash and \101 is A. For exact bytes, write \x ` +
		`and hexadecimal digits`
}
