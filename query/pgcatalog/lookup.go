package pgcatalog

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/query/relation"
)

// SearchPath returns the schemas in which unqualified names are looked up. pg_catalog comes first, unless search_path
// gives it another place.
func (cat Catalog) SearchPath() []string {
	path := cat.ExplicitPath()
	if slices.Contains(path, "pg_catalog") {
		return path
	}
	return slices.Insert(path, 0, "pg_catalog")
}

// ExplicitPath returns the schemas of search_path that exist, without duplicates. The item "$user" never names a
// schema, not even if the role is called walle.
func (cat Catalog) ExplicitPath() []string {
	text := "public"
	if cat.Session != nil {
		if v, err := cat.Session.Setting("search_path"); err == nil {
			text = v
		}
	}
	var path []string
	for item := range strings.SplitSeq(text, ",") {
		name := strings.TrimSpace(item)
		if unquoted, ok := strings.CutPrefix(name, `"`); ok {
			name = strings.TrimSuffix(unquoted, `"`)
		} else {
			name = strings.ToLower(name)
		}
		if SchemaOID(name) != 0 && !slices.Contains(path, name) {
			path = append(path, name)
		}
	}
	return path
}

// Relation finds a relation, along the search path if schema is empty; nil if there is none.
func (cat Catalog) Relation(schema, name string) relation.Relation {
	if rel := cat.tableOrView(schema, name); rel != nil {
		return rel
	}
	return cat.counterRelation(schema, name)
}

func (cat Catalog) tableOrView(schema, name string) relation.Relation {
	path := []string{schema}
	if schema == "" {
		path = cat.SearchPath()
	}
	for _, s := range path {
		if rel := cat.relationIn(s, name); rel != nil {
			return rel
		}
	}
	return nil
}

func (cat Catalog) relationIn(schema, name string) relation.Relation {
	switch schema {
	case "pg_catalog", "information_schema":
		return cat.systemRelation(schema, name)
	}
	if cat.Resolver == nil {
		return nil
	}
	rel, ok := cat.Resolver.Relation(schema, name)
	if !ok {
		return nil
	}
	return rel
}
