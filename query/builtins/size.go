package builtins

import (
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// relationSize implements pg_table_size and similar functions. It returns the size of this node's copy of a stream, or
// null if the node has none. A relation that is computed when it is read, such as a view, has size 0.
func relationSize(c *Call, v []Value) (Value, error) {
	oid := OID(v[0].Int())
	if c.Catalog.RelationByOID(oid) == nil {
		return Value{}, nil
	}
	if c.Catalog.Resolver == nil || len(v) > 1 && v[1].Str() != "main" {
		return datum.Int(0), nil
	}
	if k, ok := c.Catalog.IndexByOID(oid); ok && k.Created != nil {
		return sizeOfIndexes(c, k.Stream, k.Created...), nil
	}
	rel, ok := c.Catalog.Resolver.RelationByOID(oid)
	if !ok {
		return datum.Int(0), nil
	}
	return sizeOf(rel)
}

// totalRelationSize is pg_total_relation_size, which includes the indexes of CREATE INDEX.
func totalRelationSize(c *Call, v []Value) (Value, error) {
	own, err := relationSize(c, v)
	if err != nil || own.IsNull() {
		return own, err
	}
	indexes, err := indexesSize(c, v[0])
	return datum.Int(own.Int() + indexes.Int()), err
}

func sizeOf(rel relation.Relation) (Value, error) {
	sized, ok := rel.(relation.Sized)
	if !ok {
		return datum.Int(0), nil
	}
	n, ok, err := sized.DiskUsage()
	if err != nil || !ok {
		return Value{}, err
	}
	return datum.Int(n), nil
}

func noSize(c *Call, v Value) (Value, error) {
	if c.Catalog.RelationByOID(OID(v.Int())) == nil {
		return Value{}, nil
	}
	return datum.Int(0), nil
}

// databaseSize implements pg_database_size. It returns the size of all streams on this node, or null for the database
// of another cluster.
func databaseSize(c *Call, database Value) (Value, error) {
	if c.Catalog.IsElsewhere(database) {
		return Value{}, nil
	}
	total := int64(0)
	if c.Catalog.Resolver != nil {
		for _, rel := range c.Catalog.Resolver.Relations() {
			if err := c.Tick(); err != nil {
				return Value{}, err
			}
			n, err := sizeOf(rel)
			if err != nil {
				return Value{}, err
			}
			if !n.IsNull() {
				total += n.Int() + sizeOfIndexes(c, rel.Desc(), rel.Desc().CreatedIndexes()...).Int()
			}
		}
	}
	return datum.Int(total), nil
}
