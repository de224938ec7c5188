package query

import (
	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
)

// castMember is -> or ->> applied to a text that was cast to json or jsonb. It tries to find the member directly in
// the text, and parses the whole document only if that fails.
type castMember struct {
	*call2
	text   *textCast // the left operand
	asText bool
}

// overCast returns a castMember if e is -> or ->> over a cast from text. Otherwise it returns e.
func overCast(e expr) expr {
	c, ok := e.(*call2)
	if !ok || c.op == nil || c.name != "->" && c.name != "->>" || c.right.typ() != datum.TextOID {
		return e
	}
	cast, ok := c.left.(*textCast)
	if !ok || datum.Category(cast.arg.typ()) != 'S' || isVolatile(c) {
		return e
	}
	return &castMember{call2: c, text: cast, asText: c.name == "->>"}
}

func (m *castMember) with(in []expr) expr { return overCast(m.call2.with(in)) }

func (m *castMember) eval(f *frame) (Value, error) {
	doc, err := m.text.arg.eval(f)
	if err != nil || doc.IsNull() {
		return Value{}, err
	}
	key, err := m.right.eval(f)
	if err != nil || key.IsNull() {
		return Value{}, err
	}
	if raw, found, plain := datum.ScanMember(doc.Str(), key.Str()); plain {
		return builtins.PlainMember(m.text.t, raw, found, m.asText)
	}
	return m.call2.eval(f)
}
