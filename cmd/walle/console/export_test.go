package console

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgtype"
)

func TestShownValues(t *testing.T) {
	for _, test := range []struct{ sent, view, want string }{
		{`\x61ff1b0a`, "", `a\xff\x1b` + "\n"},
		{`\xe280ae61`, "", `\u202ea`},
		{`\x4142`, "hex", "00000000  41 42" + strings.Repeat(" ", 45) + "|AB|"},
		{`{"b":"[","a":[1.0,{}]}`, "json", "{\n  \"b\": \"[\",\n  \"a\": [\n    1.0,\n    {}\n  ]\n}"},
		{`{"a":`, "json", `{"a":`},
	} {
		if got := valueOf(column{OID: pgtype.ByteaOID}, []byte(test.sent), test.view, 100); got.Text != test.want || got.Cut {
			t.Errorf("%s as %s: %+v", test.sent, test.view, got)
		}
	}
	deep := strings.Repeat("[", 1000) + strings.Repeat("]", 1000)
	if got := valueOf(column{}, []byte(deep), "json", len(deep)); len(got.Text) > 40*len(deep) {
		t.Errorf("%d bytes of JSON become %d", len(deep), len(got.Text))
	}
}
