package tail

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/walle-log/walle/cmd/walle/internal/output"
)

// TestCommandsOnTerminal fails if the entries of a service are not decoded, or if others are.
func TestCommandsOnTerminal(t *testing.T) {
	const upTo41 = "\x00\x00\x00\x00\x00\x00\x00\x07\x00\x00\x00\x00\x00\x00\x00\x29"
	for _, c := range []struct {
		data, want     string
		ofService, raw bool
	}{
		{"\xff\x02reserve\x00\xf8{}", "[reserve] {}", true, false},
		{"\xff\x02reserve\x00\xf9{", "[reserve, first part] {", true, false},
		{"\xf8x", "[command] x", true, false},
		{"\xff\x01a b", "[enables a, b]", true, false},
		{"\xfc12345678state", "[snapshot part]", true, false},
		{"\xff\x03a\x00\xfd" + upTo41, "[snapshot end, up to entry 41]", true, false},
		{"text", "  text", true, false},
		{"\xf8x", `\xF8x`, false, false},
		{"\xf8x", `\xF8x`, true, true},
	} {
		var out strings.Builder
		d := newDisplay(output.Printer{Out: &out, Terminal: true}, c.raw)
		err := d.show(output.Record{
			Fields: []pgconn.FieldDescription{{}, {}, {}, {Name: "data", DataTypeOID: pgtype.ByteaOID}},
			Values: [][]byte{[]byte("1"), []byte("1"), []byte("2027-01-01 00:00:00+00"), fmt.Appendf(nil, `\x%x`, c.data)},
			Types:  pgtype.NewMap(),
		}, c.ofService)
		if err != nil || d.flush() != nil || !strings.HasSuffix(strings.TrimSpace(out.String()), c.want) {
			t.Errorf("%q is shown as %q (%v), want %q", c.data, &out, err, c.want)
		}
	}
}
