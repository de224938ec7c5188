package pgcatalog

import (
	"regexp"
	"slices"

	"github.com/walle-log/walle/query/relation"
)

// pg_dump writes a statement for each object in the catalogs, and PostgreSQL has to accept all of them. So its session sees
// streams as plain tables, and nothing that only WALLE has: no schema walle, no options, and no publications.

// Exports reports whether a session belongs to pg_dump. application_name is not reliable for that, since users can
// override it. Instead, Exports relies on two settings that every pg_dump changes: pg_dump turns off
// synchronize_seqscans, which has no other effect here, and empties search_path.
func Exports(s Session) bool { return Catalog{Session: s}.exports() }

func (cat Catalog) exports() bool {
	return cat.Session != nil && IsDump(cat.Session) && cat.ExplicitPath() == nil
}

// IsDump is like Exports, but ignores search_path. So it also returns true while pg_dump has reset search_path to
// expand the patterns of -t and -T.
func IsDump(s Session) bool {
	scans, _ := s.Setting("synchronize_seqscans")
	return scans == "off"
}

// exported narrows a list of relations to those that the session sees.
func (cat Catalog) exported(list []*relation.Desc) []*relation.Desc {
	if !cat.exports() {
		return list
	}
	return slices.DeleteFunc(slices.Clone(list), func(d *relation.Desc) bool { return d.EntryID < 0 })
}

var (
	stringLiteral = regexp.MustCompile(`'[^']*'`)
	// beyondPostgreSQL matches the expressions that WALLE has, and PostgreSQL 15 lacks.
	beyondPostgreSQL = regexp.MustCompile(`\bwalle\.|\bpg_input_is_valid\(| IS (NOT )?JSON\b`)
)

// isPortable reports whether PostgreSQL accepts a default or a check, as the catalog prints them.
func isPortable(expression string) bool {
	return !beyondPostgreSQL.MatchString(stringLiteral.ReplaceAllString(expression, "''"))
}

// isPortable reports whether PostgreSQL can build an index. An index on an expression never counts as portable:
// WALLE allows an expression that fails for some entries, or that is not immutable by PostgreSQL's rules.
func (k Index) isPortable() bool {
	for i, x := range k.Created {
		if k.Columns[i] < 0 || x.Where != "" || operatorClass(x.Type, methodOIDs[x.Method]) == 0 {
			return false
		}
	}
	return true
}
