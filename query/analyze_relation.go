package query

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// relation finds a relation that the statement reads, along the search path if schema is empty.
func (a *analyzer) relation(schema, name string, at int32) (relation.Relation, error) {
	if rel := a.catalog.Relation(schema, name); rel != nil {
		a.reads = append(a.reads, rel)
		return rel, nil
	}
	if schema != "" {
		return nil, pgerror.Newf(pgerrcode.UndefinedTable, "relation \"%s.%s\" does not exist", schema, name).At(at)
	}
	return nil, pgerror.Newf(pgerrcode.UndefinedTable, "relation \"%s\" does not exist", name).At(at)
}

// splitName reads schema.name or name, each folded to lower case unless quoted.
func splitName(text string) (schema, name string, err error) {
	parts, ok := datum.ParseIdent(text)
	if !ok {
		return "", "", pgerror.Newf(pgerrcode.InvalidName, "invalid name syntax")
	}
	switch len(parts) {
	case 1:
		return "", parts[0], nil
	case 2:
		return parts[0], parts[1], nil
	case 3:
		return parts[1], parts[2], nil
	}
	return "", "", pgerror.Newf(pgerrcode.SyntaxError, "improper relation name (too many dotted names): %s", text)
}
