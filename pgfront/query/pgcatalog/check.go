package pgcatalog

import (
	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/relation"
)

// check is a CHECK constraint of a stream.
type check struct {
	relation.Check
	stream *relation.Desc
	oid    OID
}

// The OID of a check has indexBit, which no other row of pg_constraint has. Below it are the check's position, and as much
// of its stream's OID as fits.
const checkStreamBits = 25

func (cat Catalog) checksOf(d *relation.Desc) (list []check) {
	for i, c := range d.Checks {
		if isPortable(c.Condition) || !cat.exports() {
			list = append(list, check{c, d, indexBit | OID(i)<<checkStreamBits | d.OID%(1<<checkStreamBits)})
		}
	}
	return list
}

func (cat Catalog) checkByOID(oid OID) (check, bool) {
	for stream := oid % (1 << checkStreamBits); stream < sequenceBit; stream += 1 << checkStreamBits {
		d := cat.RelationByOID(stream)
		if d == nil {
			continue
		}
		for _, c := range cat.checksOf(d) {
			if c.oid == oid {
				return c, true
			}
		}
	}
	return check{}, false
}

// andChecks makes a lister that has the records of another one, if that is not nil, and then some for each check.
func andChecks(others lister, describe func(check, Catalog) []record) lister {
	return func(cat Catalog) (list []record) {
		if others != nil {
			list = others(cat)
		}
		for _, d := range cat.relations() {
			for _, c := range cat.checksOf(d) {
				list = append(list, describe(c, cat)...)
			}
		}
		return list
	}
}

// clause is what follows the word CHECK. Tools expect two pairs of parentheses, unless they ask for the pretty form.
func (c check) clause(pretty bool) string {
	clause := "(" + c.Condition + ")"
	if !pretty {
		clause = "(" + clause + ")"
	}
	if c.NotValid {
		return clause + " NOT VALID"
	}
	return clause
}

func (c check) inConstraints(Catalog) []record {
	rec := pgConstraint(c.stream, c.Name, c.Columns)
	rec["oid"], rec["contype"] = oidValue(c.oid), char('c')
	rec["conbin"], rec["convalidated"] = text("("+c.Condition+")"), datum.Bool(!c.NotValid)
	return []record{rec}
}

// inViews serves table_constraints and check_constraints.
func (c check) inViews(cat Catalog) []record {
	rec := constraintRecord(cat, c.stream, c.Name)
	rec["constraint_type"], rec["check_clause"] = text("CHECK"), text(c.clause(false))
	return []record{rec}
}

func (c check) inColumnUsage(cat Catalog) (list []record) {
	for _, i := range c.Columns {
		rec := constraintRecord(cat, c.stream, c.Name)
		rec["column_name"] = text(c.stream.Columns[i].Name)
		list = append(list, rec)
	}
	return list
}
