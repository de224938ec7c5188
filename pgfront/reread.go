package pgfront

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/pgfront/query/datum"
)

// withTexts completes the arguments of a statement that has query.Rereads. texts has the text of each argument, or
// null if the client has converted it to the parameter's type already. A part of the value may be gone then, which is
// a hazard. Even a strict session is only warned, since the value may never have had that part.
func withTexts(s *session, p *prepared, args, texts []query.Value) []query.Value {
	for i, text := range texts {
		if p.rereads[i+1] && text.IsNull() && !args[i].IsNull() && !p.warnedOfNarrowing {
			p.warnedOfNarrowing = true
			s.hazards.Warn(hazard.NarrowedParameter, errNarrowed(i+1, p.params()[i]))
		}
	}
	return append(args, texts...)
}

func errNarrowed(number int, t query.OID) *pgerror.Error {
	return pgerror.Newf(pgerrcode.Warning, "parameter $%d has type %s, but is also used as a wider type", number,
		datum.TypeName(t)).
		WithDetail("Each use gets only the part of the value that this type can hold.").
		WithHint("Give each use a parameter of its own.")
}
