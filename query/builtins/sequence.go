package builtins

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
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
	case i != pgcatalog.SequenceColumn(d):
		return Value{}, nil
	}
	return datum.String(datum.QuoteIdent(d.Schema) + "." + datum.QuoteIdent(pgcatalog.SequenceOf(d).Name)), nil
}

func sequenceOf(c *Call, regclass Value) (*relation.Desc, error) {
	oid := OID(regclass.Int())
	d := c.Catalog.RelationByOID(oid)
	switch {
	case d == nil:
		return nil, pgerror.Newf(pgerrcode.UndefinedTable, "relation with OID %d does not exist", oid)
	case d.Kind != relation.KindSequence:
		return nil, pgerror.Newf(pgerrcode.WrongObjectType, "\"%s\" is not a sequence", d.Name)
	}
	return d, nil
}

// currentValue is currval(sequence).
func currentValue(c *Call, sequence Value) (Value, error) {
	d, err := sequenceOf(c, sequence)
	if err != nil {
		return Value{}, err
	}
	return lastEntry(c, pgcatalog.StreamOID(d.OID), "currval of sequence \""+d.Name+"\"")
}

// ofCounter makes a function whose first argument is the sequence of a table.
func ofCounter(f func(c *Call, s pgcatalog.SessionCounters, table OID, args []Value) (Value, error)) FnN {
	return func(c *Call, args []Value) (Value, error) {
		d, err := sequenceOf(c, args[0])
		if err != nil {
			return Value{}, err
		}
		s, ok := c.Catalog.Session.(pgcatalog.SessionCounters)
		if !ok {
			return Value{}, pgerror.Unsupported("a counter without a session")
		}
		return f(c, s, pgcatalog.StreamOID(d.OID), args[1:])
	}
}

func nextValue(c *Call, s pgcatalog.SessionCounters, table OID, _ []Value) (Value, error) {
	n, err := s.NextValue(c.Ctx, table)
	return datum.Int(n), err
}

func setValue(c *Call, s pgcatalog.SessionCounters, table OID, args []Value) (Value, error) {
	return args[0], s.SetValue(c.Ctx, table, args[0].Int(), len(args) == 1 || args[1].IsTrue())
}

func lastDrawn(c *Call, s pgcatalog.SessionCounters, table OID, _ []Value) (Value, error) {
	n, called, err := s.CounterState(c.Ctx, table)
	if !called {
		return Value{}, err
	}
	return datum.Int(n), err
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
		"nextval_oid": ofCounter(nextValue), "setval_oid": ofCounter(setValue), "setval3_oid": ofCounter(setValue),
		"pg_sequence_last_value": ofCounter(lastDrawn),
	}
}
