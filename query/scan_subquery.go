package query

import (
	"errors"

	"github.com/walle-log/walle/query/datum"
)

// maxListed is the greatest number of values of an IN subquery that a scan looks up. With more values, the scan reads
// all entries.
const maxListed = 10_000

// errNotListed never reaches a client: a scan that cannot list the values of a condition only filters by it.
var errNotListed = errors.New("the subquery has too many values to look up")

// subqueryValues is the array of the values that satisfy x IN (SELECT …). They come from the condition's own hash
// table, so the subquery runs only once.
type subqueryValues struct {
	leaf
	in  *quantifiedQuery
	key int // for (x, y) IN (SELECT …)
}

func (v *subqueryValues) typ() OID         { return datum.ArrayType(v.in.keys[v.key].right.typ()) }
func (v *subqueryValues) with([]expr) expr { return v }
func (v *subqueryValues) String() string   { return v.in.subplan.String() }

func (v *subqueryValues) eval(f *frame) (Value, error) {
	h, err := v.in.hashed(f)
	if err != nil {
		return Value{}, err
	}
	if len(h.keys) > maxListed {
		return Value{}, errNotListed
	}
	values := mapped(h.listed, func(row []Value) Value { return row[v.key] })
	return datum.ArrayValue(datum.NewArray(v.in.keys[v.key].right.typ(), values)), nil
}

// list records the values of the subquery's current row, if that row has added a new key to the hash table.
func (h *hashedRows) list(keys []joinKey, f *frame) error {
	if len(h.keys) == len(h.listed) || len(h.keys) > maxListed {
		return nil
	}
	row, err := tryMapped(keys, func(key joinKey) (Value, error) {
		v, err := key.right.eval(f)
		return v.Clone(), err
	})
	h.listed = append(h.listed, row)
	return err
}

// comparisons returns what (x, y) IN (SELECT …) implies about x and about y, as separate comparisons.
func (x *quantifiedQuery) comparisons() (list []comparison) {
	// A lookup would run the subquery, and its side effects, even if the scan has no row.
	if x.q.volatile && acts(x.q.plan) {
		return nil
	}
	for i, key := range x.keys {
		list = append(list, comparison{operand: key.left, op: "=", value: &subqueryValues{in: x, key: i}, isList: true, t: key.right.typ()})
	}
	return list
}

func isQuantifiedQuery(e expr) bool { _, is := e.(*quantifiedQuery); return is }

// listsRows reports whether e compares a column with the rows of a subquery.
func listsRows(e expr) bool {
	_, exists := e.(*existsHint)
	return exists || isQuantifiedQuery(e)
}
