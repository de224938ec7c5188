package builtins

import (
	"maps"
	"sync"

	"github.com/walle-log/walle/query/pgdata"
)

// Table holds the implementations of PostgreSQL's functions. Scalar and set-returning functions are keyed by the name
// of their C function (pg_proc.prosrc), which operators and casts refer to as well. Aggregates, and functions that
// PostgreSQL writes in SQL, are keyed by name(types).
type Table struct {
	scalars     map[string]any // fn0 … fnN
	sets        map[string]SetFunc
	aggs        map[string]aggDef
	UsesSession map[string]bool // names of functions that look at the session or its catalog
}

// Load makes the table once.
var Load = sync.OnceValue(func() *Table {
	t := &Table{scalars: map[string]any{}, sets: setFunctions(), aggs: aggregates(), UsesSession: map[string]bool{}}
	for _, list := range []map[string]any{sessionFunctions(), catalogFunctions(), sequenceFunctions(), replicationFunctions()} {
		for _, p := range pgdata.Load().Procs {
			if list[p.Src] != nil || list[p.Signature] != nil {
				t.UsesSession[p.Name] = true
			}
		}
	}
	for _, list := range []map[string]any{
		intFunctions(), floatFunctions(), numericFunctions(), textFunctions(), byteaFunctions(), regexpFunctions(),
		timeFunctions(), intervalFunctions(), jsonFunctions(), arrayFunctions(), sessionFunctions(), catalogFunctions(),
		boolFunctions(), extractFunctions(), trigFunctions(), realFunctions(), tocharFunctions(), jsonpathFunctions(),
		rowFunctions(), bucketFunctions(), jsonEditFunctions(), identFunctions(), regexpPositionFunctions(), encodingFunctions(),
		walFunctions(), jsonRecordFunctions(), sequenceFunctions(), replicationFunctions(), validityFunctions(), inetFunctions(),
		commandFunctions(),
	} {
		maps.Copy(t.scalars, list)
	}
	t.UsesSession["pg_input_is_valid"] = true
	return t
})

// BySource finds the function that an operator or a cast names.
func (t *Table) BySource(src string) (any, bool) {
	fn, ok := t.scalars[src]
	return fn, ok
}

// ByProc finds a scalar function: one of Fn0 … FnN.
func (t *Table) ByProc(p *pgdata.Proc) (any, bool) {
	if fn, ok := t.scalars[p.Src]; ok && p.Src != "" {
		return fn, true
	}
	if fn, ok := t.scalars[p.Signature]; ok {
		return fn, true
	}
	return comparisonOf(p)
}

// ByCast finds the function of a cast.
func (t *Table) ByCast(c *pgdata.Cast) (any, bool) { return t.BySource(c.Src) }

// ByOperator finds what computes an operator over operands of these types.
func (t *Table) ByOperator(op *pgdata.Operator, left, right OID) (any, bool) {
	if fn, ok := t.scalars[op.Src]; ok {
		return fn, true
	}
	if fn, ok := comparison(op.Name, left, right); ok {
		return fn, true
	}
	p := pgdata.Load().ProcByOID(op.Proc)
	if p == nil {
		return nil, false
	}
	fn, ok := t.scalars[p.Signature]
	return fn, ok
}

// Set finds a set-returning function.
func (t *Table) Set(p *pgdata.Proc) (SetFunc, bool) {
	if fn, ok := t.sets[p.Src]; ok {
		return fn, true
	}
	fn, ok := t.sets[p.Signature]
	return fn, ok
}

// Aggregate finds an aggregate. build makes its state for one group.
func (t *Table) Aggregate(p *pgdata.Proc, types []OID, result OID) (build func() Aggregator, strict, ok bool) {
	def, ok := t.aggs[p.Signature]
	if !ok {
		return nil, false, false
	}
	return func() Aggregator { return def.make(types, result) }, def.strict, true
}
