package query

import (
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/datum"
)

// rowExpr is ROW(…) or the row of a relation.
type rowExpr struct {
	args  []expr
	names []string // nil for ROW(…): f1, f2 …
	// padded is set for the row of a relation that an outer join may have filled up: the row
	// itself is null where there is none.
	padded  bool
	witness expr // or nil: see addWitness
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
	out := &rowExpr{args: in[:len(r.args)], names: r.names, padded: r.padded}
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

// comparedByField returns two operands as rows, if SQL's rules for row constructors apply to them. The row of a relation
// is one value, in which nulls are equal and sort last. Such values compare only if their fields have the same types.
func comparedByField(left, right expr) (l, r *rowExpr, ok bool) {
	l, _ = left.(*rowExpr)
	r, _ = right.(*rowExpr)
	if l == nil || r == nil {
		return nil, nil, false
	}
	return l, r, (l.names == nil && r.names == nil) || !slices.Equal(typesOf(l.args), typesOf(r.args))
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

// rowOperator compares two row constructors; nil if the operands are not both such.
func (a *analyzer) rowOperator(name string, left, right expr, at int32) (expr, error) {
	l, r, ok := comparedByField(left, right)
	if !ok {
		return nil, nil
	}
	if len(l.args) != len(r.args) {
		return nil, pgerror.Newf(pgerrcode.SyntaxError, "unequal number of entries in row expressions").At(at)
	}
	if len(l.args) == 0 {
		return nil, pgerror.Newf(pgerrcode.FeatureNotSupported, "cannot compare rows of zero length").At(at)
	}
	pairs := func(name string) ([]expr, error) {
		return pairwise(l, r, func(left, right expr) (expr, error) { return a.binary(name, left, right, at) })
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
		return shared.around(&rowComparison{name: name, equals: equals, last: last, allow: len(name) == 2}), err
	}
	return nil, pgerror.Newf(pgerrcode.FeatureNotSupported, "could not determine interpretation of row comparison operator %s", name).
		WithHint("Row comparison operators must be associated with btree operator families.").At(at)
}

// fieldSelect is (record).name, when the record's shape is known only as it is evaluated.
type fieldSelect struct {
	arg   expr
	index int
	name  string
	t     OID
}

func (s *fieldSelect) typ() OID { return s.t }

func (s *fieldSelect) eval(f *frame) (Value, error) {
	v, err := s.arg.eval(f)
	if err != nil || v.IsNull() {
		return Value{}, err
	}
	return v.Record().Fields[s.index], nil
}

func (s *fieldSelect) String() string { return "(" + s.arg.String() + ")." + s.name }
func (s *fieldSelect) inputs() []expr { return []expr{s.arg} }
func (s *fieldSelect) with(in []expr) expr {
	return &fieldSelect{arg: in[0], index: s.index, name: s.name, t: s.t}
}

// field analyzes (base).name.
func (a *analyzer) field(base expr, name string, at int32) (expr, error) {
	if r, ok := base.(*rowExpr); ok {
		for i, n := range datum.FieldNames(r.names, len(r.args)) {
			if n == name {
				return r.args[i], nil
			}
		}
		return nil, pgerror.Newf(pgerrcode.UndefinedColumn, "could not identify column \"%s\" in record data type", name).At(at)
	}
	if shape := recordShape(base); shape != nil {
		for i, c := range shape {
			if c.name == name {
				return &fieldSelect{arg: base, index: i, name: name, t: c.t}, nil
			}
		}
		return nil, pgerror.Newf(pgerrcode.UndefinedColumn, "could not identify column \"%s\" in record data type", name).At(at)
	}
	return nil, pgerror.Newf(pgerrcode.WrongObjectType, "column notation .%s applied to type %s, which is not a composite type",
		name, datum.TypeName(base.typ())).At(at)
}

// recordShape returns the fields of a record that a function or a subquery returns, nil if unknown.
func recordShape(e expr) []outColumn {
	switch e := e.(type) {
	case *computed:
		return e.shape
	case *typedRow:
		return e.shape
	case *column:
		return e.shape
	case *outerColumn:
		return e.shape
	case *rowExpr:
		var shape []outColumn
		for i, name := range datum.FieldNames(e.names, len(e.args)) {
			shape = append(shape, outColumn{name: name, t: e.args[i].typ(), typmod: typmodOf(e.args[i])})
		}
		return shape
	}
	return nil
}
