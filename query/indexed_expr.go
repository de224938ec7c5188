package query

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// The expressions of an index are evaluated without a session, on each member, and perhaps years before a query relies
// on the result. They must therefore either return the value that any session would compute, or fail. If they fail for
// an entry, the index has no value for that entry, so every lookup reads it.

// Limits of the expressions of an index.
const (
	maxIndexedParts = 100
	maxIndexedBytes = 1 << 20 // the size of each value that the expressions read or compute
)

// IndexedExpr evaluates the expression and the condition of an index. One goroutine at a time uses it.
type IndexedExpr struct {
	relation.IndexedValue
	value, where expr // where may be nil
	f            frame
	room         indexedRoom
}

// NewIndexPlanner returns a planner that reads literals in the same way on every node and at any time.
func NewIndexPlanner(limit *memory.Limit) *Planner {
	p := NewPlanner(Env{Memory: limit})
	p.a.codec.Now = func() time.Time { return time.Unix(0, 0) }
	return p
}

// Indexed plans the expressions of an index on a stream. where may be nil. Evaluations fail once ctx has ended.
func (p *Planner) Indexed(ctx context.Context, value, where *pg_query.Node, rel *relation.Desc) (_ *IndexedExpr, err error) {
	defer pgerror.Recover(&err)
	s := &scope{clause: clauseIndex, level: &levelState{}, width: len(rel.Columns), names: relationNames(rel, rel.Name, nil)}
	e, err := p.a.expr(value, s)
	if err != nil {
		return nil, err
	}
	conds, err := p.a.where(where, s)
	if err != nil {
		return nil, err
	}
	x := &IndexedExpr{IndexedValue: relation.IndexedValue{Type: e.typ(), Column: -1, Used: make([]bool, len(rel.Columns))}}
	x.f.run = newRun(ctx, Env{Memory: p.a.env.Memory}, nil)
	x.f.run.Codec.Room = &x.room
	if err := x.check(e, "expression"); err != nil {
		return nil, err
	}
	if err := x.check(conjunction(conds), "predicate"); err != nil {
		return nil, err
	}
	if c, ok := withoutTextLabel(e).(*column); ok {
		x.Column = c.index
	}
	x.value, x.Signature = guarded(e), signature(e, &x.f, rel.Number)
	for i, cond := range conds {
		conds[i], x.Conditions = guarded(cond), append(x.Conditions, signature(cond, &x.f, rel.Number))
	}
	x.where = conjunction(conds)
	return x, ctx.Err()
}

// check returns an error unless e is allowed in an index. It also records the columns that e reads.
func (x *IndexedExpr) check(e expr, part string) (err error) {
	if countNodes(e, maxIndexedParts+1) > maxIndexedParts {
		return pgerror.Newf(pgerrcode.ProgramLimitExceeded, "index %s has more than %d parts", part, maxIndexedParts).WithHint(hintStore)
	}
	walk(e, func(e expr) bool {
		if c, ok := e.(*column); ok {
			x.Used[c.index] = true
		}
		if err == nil {
			err = checkIndexable(e, part)
		}
		return err == nil
	})
	if err != nil || e == nil {
		return err
	}
	return x.checkConstants(e, part)
}

// checkConstants evaluates the parts that do not depend on the row, innermost first. Their values must be small,
// because a node evaluates them whenever it plans the index, and any statement that lists the stream waits meanwhile.
func (x *IndexedExpr) checkConstants(e expr, part string) error {
	for _, in := range e.inputs() {
		if err := x.checkConstants(in, part); err != nil {
			return err
		}
	}
	if !isFixedInRun(e) {
		return nil
	}
	v, err := e.eval(&x.f)
	if large(v) || x.room.refused.Load() {
		return pgerror.Newf(pgerrcode.ProgramLimitExceeded, "a constant in the index %s is too large", part).WithHint(hintStore)
	}
	return err
}

const hintStore = "Store the value in a column, and index that."

// checkIndexable checks one part of an expression, without its operands.
func checkIndexable(e expr, part string) error {
	immutable := !hasNames(e.typ())
	hint := "Index the column itself. An index on a timestamptz also serves conditions on its date_trunc and its date."
	switch e := e.(type) {
	case *constant, *column, *slot, *castMember, *junction, *negation, *nullTest, *boolTest, *caseExpr, *coalesce, *extreme,
		*nullIf, *relabel, *arrayExpr, *subscript, *modifier:
	case *distinctTest:
		return checkIndexable(e.equal, part)
	case *quantified:
		immutable = isIndexable(e.compare)
	case *arrayCast:
		// An IN list for a varchar column contains such a cast. The function guarded cannot check the elements of an
		// array, so timestamptz is excluded.
		immutable = isIndexable(e.elem) && e.elem.typ() != datum.TimestamptzOID
	case *textCast:
		immutable = slices.Contains(printedAlike, e.arg.typ()) && slices.Contains(parsedAlike, e.t)
		if datum.IsMoment(e.t) {
			hint = "Cast the text to timestamptz if it has an offset. Otherwise index the text: ISO 8601 sorts in the order of time."
		}
	case *call1, *call2, *callN:
		c := callOf(e)
		if c.expensive || needsZoneRules(c, e.inputs()) {
			return pgerror.Unsupported("function %s in an index", c.name).WithHint(hintStore).
				WithDetail("Its cost has no bound, or its result depends on the rules of a time zone other than UTC.")
		}
		immutable = immutable && (c.immutable && !c.usesSession || c.name == "convert_from") // texts are always in UTF-8
	default:
		return pgerror.Unsupported("this form of an index %s", part).
			WithHint("Use columns, constants, operators, functions, casts and CASE.")
	}
	if !immutable {
		return pgerror.Newf(pgerrcode.InvalidObjectDefinition, "functions in index %s must be marked IMMUTABLE", part).
			WithDetail("The result may depend on the time, or on the settings of a session.").WithHint("%s", hint)
	}
	return nil
}

func isIndexable(e expr) bool {
	return !contains(e, func(e expr) bool { return checkIndexable(e, "") != nil })
}

// These are the types whose text form depends on no session setting. The text of a timestamptz can depend on the time
// zone, but the function guarded rejects such a text.
var (
	printedAlike = []OID{datum.TextOID, datum.VarcharOID, datum.BPCharOID, datum.Int2OID, datum.Int4OID, datum.Int8OID,
		datum.NumericOID, datum.BoolOID, datum.UUIDOID, datum.InetOID, datum.JSONOID, datum.JSONBOID}
	parsedAlike = append([]OID{datum.Float4OID, datum.Float8OID, datum.ByteaOID, datum.TimestamptzOID}, printedAlike...)
)

// needsZoneRules reports whether a call looks up a time zone. PostgreSQL calls that immutable, but the rules differ
// between machines, and change with their updates.
func needsZoneRules(c *callExpr, args []expr) bool {
	isUTC := func(e expr) bool {
		zone, ok := e.(*constant)
		return ok && strings.EqualFold(zone.value.Str(), "UTC")
	}
	return (c.name == "timezone" || c.name == "date_trunc" && len(args) == 3) && !slices.ContainsFunc(args, isUTC)
}

// guarded wraps e so that it fails for a value that is too large, and for a time whose meaning depends on the session.
func guarded(e expr) expr {
	inputs := slices.Clone(e.inputs())
	if len(inputs) == 0 {
		return e
	}
	for i, in := range inputs {
		inputs[i] = guarded(in)
		if datum.TypeSize(in.typ()) < 0 && (callOf(in) != nil || bareColumn(in) != nil) {
			inputs[i] = &guard{inputs[i], FitsIndex}
		}
	}
	if cast, ok := e.(*textCast); ok && cast.t == datum.TimestamptzOID {
		inputs[0] = &guard{inputs[0], func(v Value) bool { return v.IsNull() || datum.IsAbsoluteTime(v.Str()) }}
	}
	return e.with(inputs)
}

// FitsIndex reports whether an index may compute with a value.
func FitsIndex(v Value) bool {
	if text, ok := v.JSONText(); ok {
		return len(text) <= maxIndexedBytes
	}
	const treeFactor = 16 // a document or an array takes more memory than its text
	return len(v.Str()) <= maxIndexedBytes && (!large(v) || v.SizeUpTo(treeFactor*maxIndexedBytes) <= treeFactor*maxIndexedBytes)
}

// guard is an expression that returns the value of its operand, and fails if that value is not allowed in an index.
type guard struct {
	expr
	admits func(Value) bool
}

// errNotIndexed has no SQLSTATE, so that no function mistakes it for invalid input and returns null.
var errNotIndexed = errors.New("the value is beyond the limits of an index")

func (g *guard) inputs() []expr      { return []expr{g.expr} }
func (g *guard) with(in []expr) expr { return &guard{in[0], g.admits} }

func (g *guard) eval(f *frame) (Value, error) {
	v, err := g.expr.eval(f)
	if err == nil && !g.admits(v) {
		return Value{}, errNotIndexed
	}
	return v, err
}

// indexedRoom is the datum.Room of an index. It refuses a value before it is built.
type indexedRoom struct{ refused atomic.Bool }

func (r *indexedRoom) Reserve(bytes int64) error { return r.Check(bytes) }
func (r *indexedRoom) Release(int64)             {}

func (r *indexedRoom) Check(bytes int64) error {
	if bytes > 16*maxIndexedBytes {
		r.refused.Store(true)
		return errNotIndexed
	}
	return nil
}

// IsPlain reports whether the index has all values of a plain column, so that its content depends on no function.
func (x *IndexedExpr) IsPlain() bool { return x.Column >= 0 && x.where == nil }

// Eval returns the value for a row, and whether the row satisfies the index's condition. If the context ends during
// the call, an abandoned computation may still be reading the row afterwards.
func (x *IndexedExpr) Eval(row []Value) (v Value, included bool, err error) {
	defer pgerror.Recover(&err)
	x.f.row, included = row, true
	if x.where != nil {
		v, err = x.where.eval(&x.f)
		included = v.IsTrue()
	}
	if included && err == nil {
		v, err = x.value.eval(&x.f)
	}
	if x.room.refused.Load() { // even if a function has swallowed the error
		x.room.refused.Store(false)
		return v, false, errNotIndexed
	}
	return v, included, err
}

// signature returns a canonical text of e. Expressions with equal signatures have equal values. The parts that do not
// depend on the row are evaluated first, so data ->> $1 matches data ->> 'id' if $1 is 'id'. The function number
// returns the attnum of a column.
func signature(e expr, f *frame, number func(column int) int) string {
	return rewrite(withoutTextLabel(e), func(e expr) expr {
		if c, ok := e.(*column); ok {
			return &column{index: number(c.index), t: c.t}
		}
		// Do not fold a comparison, since forms such as IS DISTINCT FROM need it to stay a call.
		if e.typ() == datum.BoolOID && len(e.inputs()) > 0 {
			return nil
		}
		if v, ok := fixedValue(e, f); ok && !large(v) && !hasNames(e.typ()) {
			return newConstant(v, e.typ())
		}
		return nil
	}).String()
}

// withoutTextLabel removes the cast from varchar to text that the analyzer inserts for an operator on texts.
func withoutTextLabel(e expr) expr {
	if r, ok := e.(*relabel); ok && r.t == datum.TextOID && r.arg.typ() == datum.VarcharOID {
		return r.arg
	}
	return e
}
