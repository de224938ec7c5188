package roundtrip

import (
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"
)

// An array has its elements in row-major order.
type array struct {
	dims     []pgtype.ArrayDimension
	elements []value
}

func arrayOf(elem *columnType) *columnType {
	t := &columnType{sql: elem.sql + "[]", base: elem.base, oid: elem.oid, elem: elem, edges: []string{"{}", "{NULL}"}}
	t.draw = func(d dice, n int) string {
		a := vector([]value{value(elem.draw(d, n))})
		for range d.IntN(4) {
			a = vector(append(a.elements, elem.anyCell(d, n).stored))
		}
		if len(a.elements) == 4 {
			a.dims = []pgtype.ArrayDimension{{Length: 2, LowerBound: 1}, {Length: 2, LowerBound: 1}}
		}
		if d.oneIn(8) {
			a.dims[0].LowerBound = 0
		}
		return a.String()
	}
	if elem.loose != nil {
		t.loose = func(text string) string {
			a := parseArray(value(text))
			a.elements[0] = value(elem.loose(string(a.elements[0])))
			return a.String()
		}
	}
	return t
}

func vector(elements []value) array {
	return array{[]pgtype.ArrayDimension{{Length: int32(len(elements)), LowerBound: 1}}, elements}
}

// parseArray parses the text of an array that the generator has written.
func parseArray(text value) array {
	parsed := scan[pgtype.Array[pgtype.Text]](pgtype.TextArrayOID, text)
	return array{parsed.Dims, mapped(parsed.Elements, func(e pgtype.Text) value {
		if !e.Valid {
			return nil
		}
		return value(e.String)
	})}
}

func (a array) String() string {
	parts := mapped(a.elements, arrayElement)
	for _, dim := range slices.Backward(a.dims) {
		parts = mapped(slices.Collect(slices.Chunk(parts, int(dim.Length))), braced)
	}
	if a.dims[0].LowerBound == 1 {
		return parts[0]
	}
	bounds := func(dim pgtype.ArrayDimension) string {
		return fmt.Sprintf("[%d:%d]", dim.LowerBound, dim.LowerBound+dim.Length-1)
	}
	return joined(a.dims, "", bounds) + "=" + parts[0]
}

func braced(parts []string) string { return "{" + strings.Join(parts, ",") + "}" }

var elementEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

func arrayElement(v value) string {
	text := string(v)
	switch {
	case v == nil:
		return "NULL"
	case text == "" || strings.EqualFold(text, "null") || strings.ContainsAny(text, "{},\"\\ \t\r\n"):
		return `"` + elementEscapes.Replace(text) + `"`
	}
	return text
}
