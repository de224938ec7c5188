package pgcatalog

import (
	"math/bits"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// check is a CHECK constraint of a stream.
type check struct {
	relation.Check
	stream *relation.Desc
	oid    OID
}

// checksBound exceeds the number of checks that fit into the definition of a stream.
const checksBound = 1 << 12

// checkBits returns the bits in which the OID of a check differs from its stream's OID. These bits include indexBit,
// which keeps the OID apart from those of all other kinds of constraint. The bits of the check's position are reversed,
// so that they fill the OID from the top, away from the low bits that the OIDs of streams use.
func checkBits(position int) OID { return indexBit | OID(bits.Reverse32(uint32(position))>>1) }

func (cat Catalog) checksOf(d *relation.Desc) (list []check) {
	for i, c := range d.Checks {
		if isPortable(c.Condition) || !cat.exports() {
			list = append(list, check{c, d, d.OID ^ checkBits(i)})
		}
	}
	return list
}

func (cat Catalog) checkByOID(oid OID) (check, bool) {
	for i := 0; i < checksBound && oid&indexBit != 0; i++ {
		if d := cat.RelationByOID(oid ^ checkBits(i)); d != nil && i < len(d.Checks) {
			return check{d.Checks[i], d, oid}, true
		}
	}
	return check{}, false
}

// andChecks returns a lister that first calls the lister in the parameter others, which may be nil. It then appends
// the records of each check.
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

// clause returns the text that follows the word CHECK. A condition other than a column or a call has its own
// parentheses, and the pretty form does not add a second pair.
func (c check) clause(pretty bool) string {
	clause := c.Condition
	if !pretty || clause[0] != '(' {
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
	rec["conbin"], rec["convalidated"] = text(c.Condition), datum.Bool(!c.NotValid)
	return []record{rec}
}

// inViews returns the check's records for table_constraints and check_constraints.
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
