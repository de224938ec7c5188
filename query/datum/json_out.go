package datum

import (
	"strconv"
	"strings"
)

// AppendJSON prints a jsonb: a space after commas and colons.
func AppendJSON(buf []byte, j *JSON) []byte {
	switch j.Kind {
	case JSONBool:
		return strconv.AppendBool(buf, j.Bool)
	case JSONNumber:
		return appendNumeric(buf, j.Number)
	case JSONString:
		return AppendJSONString(buf, j.Text)
	case JSONArray:
		buf = append(buf, '[')
		for i, e := range j.Elems {
			if i > 0 {
				buf = append(buf, ", "...)
			}
			buf = AppendJSON(buf, e)
		}
		return append(buf, ']')
	case JSONObject:
		buf = append(buf, '{')
		for i, e := range j.Elems {
			if i > 0 {
				buf = append(buf, ", "...)
			}
			buf = append(AppendJSONString(buf, j.Keys[i]), ": "...)
			buf = AppendJSON(buf, e)
		}
		return append(buf, '}')
	}
	return append(buf, "null"...)
}

// AppendJSONString prints a quoted JSON string as escape_json does.
func AppendJSONString(buf []byte, s string) []byte {
	buf = append(buf, '"')
	for i := range len(s) {
		c := s[i]
		if k := strings.IndexByte("\b\f\n\r\t\"\\", c); k >= 0 {
			buf = append(buf, '\\', `bfnrt"\`[k])
			continue
		}
		if c < 0x20 {
			buf = append(buf, `\u00`...)
			buf = append(buf, hexDigits[c>>4], hexDigits[c&15])
			continue
		}
		buf = append(buf, c)
	}
	return append(buf, '"')
}

// PrettyJSON prints a jsonb as jsonb_pretty does.
func (c *Codec) PrettyJSON(j *JSON) (Value, error) {
	b := TextBuilder{Codec: c}
	addPretty(&b, j, 0)
	return b.Value()
}

func addPretty(b *TextBuilder, j *JSON, depth int) {
	open, end := "[", "]"
	switch j.Kind {
	case JSONObject:
		open, end = "{", "}"
	case JSONArray:
	default:
		b.Add(Bytes(AppendJSON(nil, j)).Str())
		return
	}
	line := func(depth int) {
		b.Add("\n")
		b.Repeat("    ", depth)
	}
	b.Add(open)
	for i := 0; i < len(j.Elems) && b.Err() == nil; i++ {
		if i > 0 {
			b.Add(",")
		}
		line(depth + 1)
		if j.Kind == JSONObject {
			b.Add(string(AppendJSONString(nil, j.Keys[i])) + ": ")
		}
		addPretty(b, j.Elems[i], depth+1)
	}
	line(depth)
	b.Add(end)
}
