package query

import (
	"slices"
	"strconv"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// fieldSelect is (record).name, for a record whose fields are available only by evaluating it.
type fieldSelect struct {
	arg   expr
	index int
	name  string // differs from the names of the record's other fields
	t     OID
}

func (s *fieldSelect) typ() OID { return s.t }

func (s *fieldSelect) eval(f *frame) (Value, error) {
	v, err := s.arg.eval(f)
	if err != nil || v.IsNull() {
		return Value{}, err
	}
	// A record column of a UNION has the shape of the UNION's first query, but the later queries may return records of
	// any shape.
	if r := v.Record(); s.index < len(r.Types) && (r.Fields[s.index].IsNull() || isHeldAlike(r.Types[s.index], s.t)) {
		return r.Fields[s.index], nil
	}
	return Value{}, pgerror.Newf(pgerrcode.DatatypeMismatch, "record has no field %s of type %s", s.name,
		datum.TypeName(s.t)).WithHint("Give the rows of each query of a UNION the same fields.")
}

// isHeldAlike reports whether two types share a representation, so that a value of one can be used as a value of the
// other.
func isHeldAlike(a, b OID) bool {
	isText := func(t OID) bool { return t == datum.UnknownOID || datum.Category(t) == 'S' }
	return a == b || datum.HashCompatible(a, b) || (isText(a) && isText(b))
}

func (s *fieldSelect) String() string { return "(" + s.arg.String() + ")." + s.name }
func (s *fieldSelect) inputs() []expr { return []expr{s.arg} }
func (s *fieldSelect) with(in []expr) expr {
	return &fieldSelect{arg: in[0], index: s.index, name: s.name, t: s.t}
}

// field analyzes (base).name.
func (a *analyzer) field(base expr, name string, at int32) (expr, error) {
	shape := selectableFields(base)
	if _, isRow := base.(*rowExpr); shape == nil && !isRow {
		return nil, pgerror.Newf(pgerrcode.WrongObjectType,
			"column notation .%s applied to type %s, which is not a composite type",
			name, datum.TypeName(base.typ())).At(at)
	}
	var found []expr
	for i, c := range shape {
		if c.name == name {
			found = append(found, fieldAt(base, shape, i))
		}
	}
	switch len(found) {
	case 0:
		return nil, pgerror.Newf(pgerrcode.UndefinedColumn,
			"could not identify column \"%s\" in record data type", name).At(at)
	case 1:
		return found[0], nil
	}
	return agreedValue(found, name, at)
}

// fieldAt selects a field of a record by its position in the record's shape.
func fieldAt(base expr, shape []outColumn, i int) expr {
	if r, ok := base.(*rowExpr); ok {
		return r.args[i]
	}
	name := datum.QuoteIdent(shape[i].name)
	if slices.ContainsFunc(shape[:i], func(c outColumn) bool { return c.name == shape[i].name }) {
		name += "#" + strconv.Itoa(i+1)
	}
	return &fieldSelect{arg: base, index: i, name: name, t: shape[i].t}
}

// agreedValue returns the expression for a name that several fields of a row share, as in
//
//	SELECT q.id FROM (SELECT * FROM a LEFT JOIN b ON a.id = b.id) q
//
// PostgreSQL refuses such a name. WALLE returns the first field, and reports the ambiguity only for a row in which
// another of the fields has a different value.
func agreedValue(fields []expr, name string, at int32) (expr, error) {
	t := fields[0].typ()
	ambiguous := func() error {
		return pgerror.Newf(pgerrcode.AmbiguousColumn, "column reference \"%s\" is ambiguous", name).At(at).
			WithDetail("The row has several columns of this name, with different values.").
			WithHint("Give the columns different names with AS.")
	}
	same := func(c *builtins.Call, first, other Value, otherType OID) bool {
		if datum.HashCompatible(t, otherType) {
			return datum.Compare(t, first, other) == 0
		}
		return c.Codec.Text(t, first) == c.Codec.Text(otherType, other)
	}
	types := typesOf(fields)
	first := func(c *builtins.Call, values []Value) (Value, error) {
		for i, v := range values[1:] {
			if !v.IsNull() && (values[0].IsNull() || !same(c, values[0], v, types[i+1])) {
				return Value{}, ambiguous()
			}
		}
		return values[0], nil
	}
	return newCall("agreed", builtins.FnN(first), false, false, fields, t)
}

// selectableFields is like recordShape, but for the row of a relation it returns the query's aliases in place of the
// original column names.
func selectableFields(record expr) []outColumn {
	shape := recordShape(record)
	if row, ok := record.(*rowExpr); ok {
		for i, alias := range row.aliases {
			shape[i].name = alias
		}
	}
	return shape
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
