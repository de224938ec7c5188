package query

import (
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// rowExpr is ROW(…) or the row of a relation.
type rowExpr struct {
	args  []expr
	names []string // nil for ROW(…): f1, f2 …
	// The field aliases holds the query's names for the columns of a relation. (row).name and (row).* use these
	// aliases, whereas the record value carries the columns' original names, which are in r.names.
	aliases []string
	// padded is set for the row of a relation on the nullable side of an outer join. Where the join found no match,
	// the whole row is null.
	padded  bool
	witness expr // a column that is null only where the join found no match (see addWitness); or nil
}

func (r *rowExpr) typ() OID { return datum.RecordOID }

func (r *rowExpr) eval(f *frame) (Value, error) {
	rec := &datum.Record{Types: typesOf(r.args), Names: r.names, Fields: make([]Value, len(r.args))}
	if err := evalAll(r.args, f, rec.Fields); err != nil {
		return Value{}, err
	}
	if r.padded && !slices.ContainsFunc(rec.Fields, func(v Value) bool { return !v.IsNull() }) {
		if r.witness == nil {
			return Value{}, nil
		}
		if present, err := r.witness.eval(f); err != nil || present.IsNull() {
			return Value{}, err
		}
	}
	return datum.RecordValue(rec), nil
}

// String includes the names, since the row of a relation is not the same expression as ROW of its columns.
func (r *rowExpr) String() string {
	text := "ROW(" + joinStrings(r.args) + ")"
	if r.names != nil {
		text += " AS (" + strings.Join(r.names, ", ") + ")"
	}
	return text
}

func (r *rowExpr) inputs() []expr {
	if r.witness == nil {
		return r.args
	}
	return append(slices.Clip(r.args), r.witness)
}

func (r *rowExpr) with(in []expr) expr {
	out := &rowExpr{args: in[:len(r.args)], names: r.names, aliases: r.aliases, padded: r.padded}
	if r.witness != nil {
		out.witness = in[len(r.args)]
	}
	return out
}

// rowComparison is (a, b) < (c, d): the first pair that is not equal decides.
type rowComparison struct {
	boolean
	name   string
	equals []expr // one for each pair
	last   []expr // the strict comparison of each pair
	allow  bool   // whether equal rows satisfy the operator
}

func (r *rowComparison) eval(f *frame) (Value, error) {
	for i, equal := range r.equals {
		v, err := equal.eval(f)
		if err != nil || v.IsNull() {
			return Value{}, err
		}
		if !v.Bool() {
			return r.last[i].eval(f)
		}
	}
	return datum.Bool(r.allow), nil
}

func (r *rowComparison) String() string {
	return "ROW" + r.name + "(" + joinStrings(r.equals) + ")"
}
func (r *rowComparison) inputs() []expr { return slices.Concat(r.equals, r.last) }
func (r *rowComparison) with(in []expr) expr {
	n := len(r.equals)
	return &rowComparison{name: r.name, equals: in[:n], last: in[n:], allow: r.allow}
}

// areConstructors reports whether both operands are ROW(…), which SQL compares field by field. The row of a relation is
// one value.
func areConstructors(left, right expr) bool {
	l, _ := left.(*rowExpr)
	r, _ := right.(*rowExpr)
	return l != nil && r != nil && l.names == nil && r.names == nil
}

// areUnlikeRows reports whether both operands are rows whose fields have different types. They cannot be compared as
// two values, so they too are compared field by field.
func areUnlikeRows(left, right expr) bool {
	l, _ := left.(*rowExpr)
	r, _ := right.(*rowExpr)
	return l != nil && r != nil && !slices.Equal(typesOf(l.args), typesOf(r.args))
}

// pairwise compares the fields of two rows that have the same length.
func pairwise(l, r *rowExpr, compare func(left, right expr) (expr, error)) (pairs []expr, err error) {
	pairs = make([]expr, len(l.args))
	for i := range pairs {
		if pairs[i], err = compare(l.args[i], r.args[i]); err != nil {
			return nil, err
		}
	}
	return pairs, nil
}

// rowOperator compares two rows field by field.
func (a *analyzer) rowOperator(name string, l, r *rowExpr, at int32) (expr, error) {
	if len(l.args) != len(r.args) {
		return nil, pgerror.Newf(pgerrcode.SyntaxError, "unequal number of entries in row expressions").At(at)
	}
	if len(l.args) == 0 {
		return nil, pgerror.Newf(pgerrcode.FeatureNotSupported, "cannot compare rows of zero length").At(at)
	}
	pairs := func(name string) ([]expr, error) {
		return pairwise(l, r, func(left, right expr) (expr, error) { return a.binaryOfValues(name, left, right, at) })
	}
	switch name {
	case "=", "<>":
		list, err := pairs(name)
		return &junction{or: name == "<>", args: list}, err
	case "<", "<=", ">", ">=":
		var shared draws
		l, r = shared.share(l).(*rowExpr), shared.share(r).(*rowExpr)
		equals, err := pairs("=")
		if err != nil {
			return nil, err
		}
		last, err := pairs(name[:1])
		markImplied(slices.Concat(equals, last)...)
		return shared.around(&rowComparison{name: name, equals: equals, last: last, allow: len(name) == 2}), err
	}
	return nil, pgerror.Newf(pgerrcode.FeatureNotSupported, "could not determine interpretation of row comparison operator %s", name).
		WithHint("Row comparison operators must be associated with btree operator families.").At(at)
}
