package pgcatalog

import (
	"cmp"
	"strings"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgdata"
)

// ObjectName prints an object as its reg* type does. The name includes the schema if the bare name would not find the
// object.
func (cat Catalog) ObjectName(typ, oid OID) (string, bool) {
	data := pgdata.Load()
	switch typ {
	case datum.RegclassOID:
		d := cat.RelationByOID(oid)
		if d == nil {
			return "", false
		}
		if cat.Visible(d) {
			return datum.QuoteIdent(d.Name), true
		}
		return datum.QuoteIdent(d.Schema) + "." + datum.QuoteIdent(d.Name), true
	case datum.RegtypeOID:
		return datum.TypeName(oid), data.TypeByOID(uint32(oid)) != nil
	case datum.RegnamespaceOID:
		name := schemaName(oid)
		return datum.QuoteIdent(name), name != ""
	case datum.RegroleOID:
		name, ok := cat.RoleName(oid)
		return datum.QuoteIdent(name), ok
	case datum.RegprocOID, datum.RegprocedureOID:
		if p := data.ProcByOID(uint32(oid)); p != nil {
			return regprocText(p, typ == datum.RegprocedureOID), true
		}
	case datum.RegoperOID, datum.RegoperatorOID:
		if o := data.OperatorByOID(uint32(oid)); o != nil {
			return regoperatorText(o, typ == datum.RegoperatorOID), true
		}
	case datum.RegcollationOID, datum.RegconfigOID, datum.RegdictionaryOID:
		k := namedKinds[typ]
		table := Objects(k.table)
		if row := table.ByOID[oid]; row != nil {
			return datum.QuoteIdent(table.Field(row, k.column).Str()), true
		}
	}
	return "", false
}

// namedKinds are the types whose objects have nothing but a name.
var namedKinds = map[OID]struct{ table, column, missing string }{
	datum.RegcollationOID:  {"pg_collation", "collname", "collation \"%s\" for encoding \"UTF8\" does not exist"},
	datum.RegconfigOID:     {"pg_ts_config", "cfgname", "text search configuration \"%s\" does not exist"},
	datum.RegdictionaryOID: {"pg_ts_dict", "dictname", "text search dictionary \"%s\" does not exist"},
}

// regprocText prints a function. If withTypes is true, it adds the argument types, as regprocedure does. Otherwise it
// follows regproc, which qualifies an overloaded name with its schema.
func regprocText(p *pgdata.Proc, withTypes bool) string {
	name := datum.QuoteIdent(p.Name)
	if withTypes {
		name += "(" + strings.Join(typeNamesOf(p.Args), ",") + ")"
	}
	if p.Schema != "" || !withTypes && len(pgdata.Load().ProcsByName(p.Name)) > 1 {
		return ProcSchema(p) + "." + name
	}
	return name
}

func ProcSchema(p *pgdata.Proc) string { return cmp.Or(p.Schema, "pg_catalog") }

func regoperatorText(o *pgdata.Operator, withTypes bool) string {
	switch {
	case withTypes && o.Left == 0:
		return o.Name + "(NONE," + datum.TypeName(OID(o.Right)) + ")"
	case withTypes:
		return o.Name + "(" + datum.TypeName(OID(o.Left)) + "," + datum.TypeName(OID(o.Right)) + ")"
	case len(pgdata.Load().OperatorsByName(o.Name)) > 1:
		return "pg_catalog." + o.Name
	}
	return o.Name
}

func typeNamesOf(list []uint32) []string {
	names := make([]string, len(list))
	for i, t := range list {
		names[i] = datum.TypeName(OID(t))
	}
	return names
}
