package query

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/datum"
)

// maxParams is the most that Bind can carry.
const maxParams = 65535

// params are the types of $1, $2 …: given, or taken from the first context that wants one.
type params struct {
	types []OID
	cast  bool // see Prepared.CastsParams
}

func (p *params) typeOf(n int) OID {
	if t := p.types[n-1]; t != 0 {
		return t
	}
	return datum.UnknownOID
}

// use makes room for $n.
func (p *params) use(n int) error {
	if n < 1 || n > maxParams {
		return pgerror.Newf(pgerrcode.UndefinedParameter, "there is no parameter $%d", n)
	}
	for len(p.types) < n {
		p.types = append(p.types, 0)
	}
	return nil
}

// finish returns all types; a parameter that no context gave a type is an error.
func (p *params) finish() ([]OID, error) {
	for i, t := range p.types {
		if t == 0 || t == datum.UnknownOID {
			return nil, pgerror.Newf(pgerrcode.IndeterminateDatatype, "could not determine data type of parameter $%d", i+1)
		}
	}
	return p.types, nil
}
