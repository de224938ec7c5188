package query

import (
	"errors"

	"github.com/walle-log/walle/query/datum"
)

// maxListed is the most values of an IN subquery that a scan looks up. With more, it reads all entries.
const maxListed = 10_000

// errNotListed never reaches a client: a scan that cannot list the values of a condition only filters by it.
var errNotListed = errors.New("the subquery has too many values to look up")

// subqueryValues is the array of the values that satisfy x IN (SELECT …). They come from the condition's own hash
// table, so the subquery runs only once.
type subqueryValues struct {
	leaf
	in *quantifiedQuery // with one key
}

func (v *subqueryValues) typ() OID         { return datum.ArrayType(v.in.keys[0].right.typ()) }
func (v *subqueryValues) with([]expr) expr { return v }
func (v *subqueryValues) String() string   { return v.in.subplan.String() }

func (v *subqueryValues) eval(f *frame) (Value, error) {
	h, err := v.in.hashed(f)
	if err != nil {
		return Value{}, err
	}
	if len(h.keys) > len(h.listed) {
		return Value{}, errNotListed
	}
	return datum.ArrayValue(datum.NewArray(v.in.keys[0].right.typ(), h.listed)), nil
}

// list keeps the value of the subquery's current row, if the row has added a key.
func (h *hashedRows) list(value expr, f *frame) error {
	if len(h.keys) == len(h.listed) || len(h.keys) > maxListed {
		return nil
	}
	v, err := value.eval(f)
	h.listed = append(h.listed, v.Clone())
	return err
}

func isQuantifiedQuery(e expr) bool { _, is := e.(*quantifiedQuery); return is }

// listsRows reports whether e compares a column with the rows of a subquery.
func listsRows(e expr) bool {
	_, exists := e.(*existsHint)
	return exists || isQuantifiedQuery(e)
}
