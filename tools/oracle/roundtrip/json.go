package roundtrip

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"
)

func jsonString(text string) string { return string(must(json.Marshal(text))) }

// fitsJSON reports whether a value can be written as a member of a one-line JSON object.
func fitsJSON(t *columnType, v value) bool {
	return !t.is("json", "jsonb") || (string(v) != "null" && !bytes.Contains(v, []byte("\n")))
}

func (t *columnType) json(v value) string {
	switch {
	case v == nil:
		return "null"
	case t.is("bool"):
		return fmt.Sprint(string(v) == "t")
	case t.is("json", "jsonb", "int2", "int4", "int8", "numeric", "float4", "float8") && json.Valid(v):
		return string(v)
	}
	return jsonString(string(v))
}

// objects returns each row as an object of JSON.
func (b batch) objects() []string {
	return mapped(b.rows, func(row []value) string {
		var members []string
		for i, c := range b.columns {
			members = append(members, jsonString(c.name)+":"+c.typ.json(row[i]))
		}
		return braced(members)
	})
}

// separator matches the commas and colons of JSON, and skips JSON strings.
var separator = regexp.MustCompile(`"(\\.|[^"\\])*"|[,:]`)

// fromJSON decodes a value that a command has written as JSON. A value that it does not understand is returned
// unchanged, and then fails the comparison.
func (t *columnType) fromJSON(raw json.RawMessage) value {
	var text string
	var elements []json.RawMessage
	switch {
	case string(raw) == "null":
		return nil
	case t.is("json"):
		return raw
	case t.is("jsonb"):
		return separator.ReplaceAllFunc(raw, func(match []byte) []byte {
			if len(match) == 1 {
				return []byte{match[0], ' '}
			}
			return match
		})
	case t.is("bool") && (string(raw) == "true" || string(raw) == "false"):
		return raw[:1]
	case t.elem != nil && json.Unmarshal(raw, &elements) == nil:
		return value(braced(mapped(elements, t.elementFromJSON)))
	case json.Unmarshal(raw, &text) != nil:
		return raw
	}
	if at, err := time.Parse(time.RFC3339, text); err == nil && t.is("timestamptz") {
		text = at.Format("2006-01-02 15:04:05.999999-07")
	}
	return value(text)
}

func (t *columnType) elementFromJSON(raw json.RawMessage) string {
	if raw[0] == '[' && !t.elem.is("json", "jsonb") {
		return string(t.fromJSON(raw))
	}
	return arrayElement(t.elem.fromJSON(raw))
}

// readEntries reads lines as walle tail --json writes them. Each must have entry_id and these columns.
func readEntries(lines []byte, columns []*column) (result, error) {
	res := result{names: append([]string{"entry_id"}, namesOf(columns)...)}
	for line := range bytes.Lines(lines) {
		var members map[string]json.RawMessage
		if err := json.Unmarshal(line, &members); err != nil {
			return res, fmt.Errorf("%w: %.300s", err, line)
		}
		row := []value{members["entry_id"]}
		for _, c := range columns {
			v, ok := member(members, c)
			if !ok {
				return res, fmt.Errorf("column %s is missing in %.300s", c.name, line)
			}
			row = append(row, v)
		}
		res.rows = append(res.rows, row)
	}
	return res, nil
}

func member(members map[string]json.RawMessage, c *column) (v value, ok bool) {
	var exact map[string]string
	if json.Unmarshal(members["walle.exact"], &exact) == nil && exact[c.name] != "" {
		return value(exact[c.name]), true
	}
	if encoded, ok := members[c.name+"_base64"]; ok {
		data, err := base64.StdEncoding.DecodeString(strings.Trim(string(encoded), `"`))
		return fmt.Appendf(nil, `\x%x`, data), err == nil
	}
	raw, ok := members[c.name]
	v = c.typ.fromJSON(raw)
	// If a bytea is the only declared column, the command writes its raw bytes.
	if isOnly := len(members) == 4; isOnly && c.typ.is("bytea") && v != nil {
		v = fmt.Appendf(nil, `\x%x`, v)
	}
	return v, ok
}
