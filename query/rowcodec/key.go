package rowcodec

import (
	"fmt"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/query/datum"
)

// KeyText formats a stored value of column c for a message.
func KeyText(c *state.Column, stored []byte) string {
	v, err := ReadValue(c, stored)
	if err != nil {
		return fmt.Sprintf("%x", stored)
	}
	return datum.NewCodec(datum.DefaultStyle(), nil).Text(datum.OID(c.Type), v)
}

// DescribeKey formats a value of a further key (a unique key other than the table's main key) for an error's DETAIL,
// as PostgreSQL does: Key (a, b)=(1, x).
func DescribeKey(k state.FurtherKey, value []byte) string {
	var names, texts []string
	for i := range k.Columns {
		field, _ := row.Field(value, i) // FurtherKey.Value has made it
		names, texts = append(names, quote.Name(k.Column(i).Name)), append(texts, KeyText(k.Column(i), field))
	}
	return fmt.Sprintf("Key (%s)=(%s)", strings.Join(names, ", "), strings.Join(texts, ", "))
}

// checkKeySizes returns an error if a further key of a row is too long.
func (l *Layout) checkKeySizes(data []byte) error {
	if len(data) <= state.KeyMax {
		return nil
	}
	for _, k := range l.schema.FurtherKeys() {
		if size := len(k.Value(data, l.field)); size > state.KeyMax {
			return l.keyError(k.Column(0).Name, size)
		}
	}
	return nil
}
