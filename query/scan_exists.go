package query

import (
	"math"

	"github.com/walle-log/walle/query/datum"
)

// existsHint is derived from EXISTS (SELECT … WHERE inner = operand). It says that the operand is among the values
// that the subquery has for the inner expression, which tells a scan what to look up. As a filter it passes all rows,
// since the EXISTS checks them anyway.
type existsHint struct {
	boolean
	operand expr
	values  *lookupValues
}

func (h *existsHint) inputs() []expr             { return []expr{h.operand} }
func (h *existsHint) with(in []expr) expr        { return &existsHint{operand: in[0], values: h.values} }
func (h *existsHint) eval(*frame) (Value, error) { return datum.Bool(true), nil }
func (h *existsHint) String() string {
	return "(" + h.operand.String() + " = ANY " + h.values.String() + ")"
}

// existsHints returns a hint for each equality of an EXISTS whose rows can be hashed, and none for other conditions.
func existsHints(cond expr) (hints []expr) {
	exists, ok := cond.(*existsQuery)
	if !ok {
		return nil
	}
	lookup, ok := exists.q.plan.(*lookupNode)
	if !ok {
		return nil
	}
	for _, key := range lookup.keys {
		operand := slotsAsColumns(asEnclosing(key.left))
		hints = append(hints, &existsHint{operand: operand, values: &lookupValues{of: exists.q, key: key.right}})
	}
	return hints
}

// lookupValues is the array of the values of one key of a lookup. They come from the lookup's own hash table, so its
// rows are read only once.
type lookupValues struct {
	leaf
	of  *query
	key expr // over a row of the lookup
}

func (v *lookupValues) typ() OID         { return datum.ArrayType(v.key.typ()) }
func (v *lookupValues) with([]expr) expr { return v }
func (v *lookupValues) String() string   { return "(hashed SubPlan)" }

func (v *lookupValues) eval(f *frame) (Value, error) {
	n, ok := unmeasured(v.of.plan).(*lookupNode)
	if !ok {
		return Value{}, errNotListed
	}
	l, err := n.state(f.run)
	if err != nil {
		return Value{}, err
	}
	if !l.large && l.buildAt != math.MaxInt {
		if err := n.build(l, f.run, f); err != nil {
			return Value{}, err
		}
	}
	table, ok := l.table.(*memoryTable)
	if !ok || len(table.chains) > maxListed {
		return Value{}, errNotListed
	}
	var values []Value
	inner := &frame{row: make([]Value, n.layout.width), outer: f, run: f.run}
	for _, chain := range table.chains {
		n.layout.unpack(inner.row, datum.ReadRow(table.encoded[chain.first], nil))
		value, err := v.key.eval(inner)
		if err != nil {
			return Value{}, err
		}
		values = append(values, value.Clone())
	}
	return datum.ArrayValue(datum.NewArray(v.key.typ(), values)), nil
}
