package builtins

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/pgcatalog"
	"github.com/walle-log/walle/pgfront/query/relation"
)

// serialSequence is pg_get_serial_sequence(table, column).
func serialSequence(c *Call, table, column Value) (Value, error) {
	oid, err := c.Catalog.ObjectOID(datum.RegclassOID, table.Str())
	if err != nil {
		return Value{}, err
	}
	d := c.Catalog.RelationByOID(oid)
	i := slices.IndexFunc(d.Columns, func(c relation.Column) bool { return c.Name == column.Str() })
	switch {
	case i < 0:
		return Value{}, pgerror.Newf(pgerrcode.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", column.Str(), d.Name)
	case i != d.EntryID:
		return Value{}, nil
	}
	return datum.String(datum.QuoteIdent(d.Schema) + "." + datum.QuoteIdent(pgcatalog.SequenceOf(d).Name)), nil
}

// currentValue is currval(sequence).
func currentValue(c *Call, v Value) (Value, error) {
	oid := OID(v.Int())
	d := c.Catalog.RelationByOID(oid)
	switch {
	case d == nil:
		return Value{}, pgerror.Newf(pgerrcode.UndefinedTable, "relation with OID %d does not exist", oid)
	case d.Kind != relation.KindSequence:
		return Value{}, pgerror.Newf(pgerrcode.WrongObjectType, "\"%s\" is not a sequence", d.Name)
	}
	return lastEntry(c, pgcatalog.StreamOID(oid), "currval of sequence \""+d.Name+"\"")
}

func lastEntry(c *Call, stream OID, what string) (Value, error) {
	if s, ok := c.Catalog.Session.(pgcatalog.SessionObjects); ok {
		if id, ok, err := s.LastEntry(stream); ok || err != nil {
			return datum.Int(id), err
		}
	}
	return Value{}, pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "%s is not yet defined in this session", what)
}

func sequenceFunctions() map[string]any {
	return map[string]any{
		"lastval":     Fn0(func(c *Call) (Value, error) { return lastEntry(c, 0, "lastval") }),
		"currval_oid": Fn1(currentValue), "pg_get_serial_sequence": Fn2(serialSequence),
	}
}
