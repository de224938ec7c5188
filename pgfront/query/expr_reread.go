package query

import (
	"cmp"
	"slices"

	"github.com/walle-log/walle/pgfront/query/datum"
)

// Rereads has the numbers of the parameters whose text a statement reads again, as another type. The value is true if
// the parameter's own type can hold only a part of such a value, so that nothing but the text is sure to have it all.
//
// The arguments of such a statement may have a second half: for each parameter the text that was sent, or null.
type Rereads map[int]bool

// widerTypes lists for a type those that keep more of the same text.
var widerTypes = map[OID][]OID{
	datum.DateOID:      {datum.TimestampOID, datum.TimestamptzOID},
	datum.TimestampOID: {datum.TimestamptzOID},
	datum.Float4OID:    {datum.Float8OID, datum.NumericOID},
	datum.Float8OID:    {datum.NumericOID},
}

// maybeReread wraps the cast of a parameter in a reread, if the parameter's type may have lost what the target would
// keep. An integer loses the zeros of '007'.
func (p *params) maybeReread(ref *paramRef, source OID, cast expr) expr {
	from, to := cmp.Or(datum.ElemType(source), source), cmp.Or(datum.ElemType(cast.typ()), cast.typ())
	narrows := slices.Contains(widerTypes[from], to)
	respells := datum.Category(to) == 'S' && (widerTypes[from] != nil || datum.IsInteger(from))
	if !narrows && !respells {
		return cast
	}
	if p.rereads == nil {
		p.rereads = Rereads{}
	}
	p.rereads[ref.number] = p.rereads[ref.number] || narrows
	return &reread{expr: cast, of: ref}
}

// reread is a use of a parameter that has its type from another use. It reads the sent text as a literal in its place
// would. The cast of the parameter's value serves if there is no text, or if the text is no value of this type.
type reread struct {
	expr
	of *paramRef
}

func (r *reread) inputs() []expr      { return []expr{r.expr} }
func (r *reread) with(in []expr) expr { return &reread{expr: in[0], of: r.of} }

func (r *reread) eval(f *frame) (Value, error) {
	if i := len(r.of.params.types) + r.of.number - 1; i < len(f.run.args) && !f.run.args[i].IsNull() {
		if v, err := f.run.Codec.ParseText(r.typ(), f.run.args[i].Str()); err == nil {
			return v, nil
		}
	}
	return r.expr.eval(f)
}
