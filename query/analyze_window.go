package query

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/syntax"
)

// windowCall is a window function, or an aggregate used as one.
type windowCall struct {
	fn        windowFunc // nil for an aggregate
	agg       *aggCall
	args      []expr
	partition []expr
	order     []sortKey
	frame     windowFrame
	slot      int
	text      string
}

// windowFrame is the frame clause.
type windowFrame struct {
	mode       frameMode
	start, end frameBound
	exclude    exclusion
}

var defaultFrame = windowFrame{start: frameBound{unbounded: true, preceding: true}}

type frameMode uint8

const (
	rangeFrame frameMode = iota
	rowsFrame
	groupsFrame
)

// frameBound is one end of a frame.
type frameBound struct {
	unbounded bool
	offset    expr // nil for CURRENT ROW
	preceding bool
	distance  *rangeOffset // set for an offset in mode RANGE
}

// eachExpr calls visit with a pointer to each expression of the call, so that visit can replace it.
func (w *windowCall) eachExpr(visit func(*expr)) {
	for _, place := range append(placesOf(w.args, nil), placesOf(w.partition, w.order)...) {
		visit(place)
	}
	if w.agg != nil {
		w.agg.args = w.args
		visit(&w.agg.filter)
	}
}

// windowCall analyzes f(…) OVER (…).
func (a *analyzer) windowCall(f *overload.Function, args []expr, c *pg_query.FuncCall, s *scope) (expr, error) {
	if s.clause != clauseSelect && s.clause != clauseOrder {
		return nil, pgerror.Newf(pgerrcode.WindowingError, "window functions are not allowed in %s", s.clause).At(c.Location)
	}
	if c.AggDistinct {
		return nil, pgerror.Newf(pgerrcode.FeatureNotSupported, "DISTINCT is not implemented for window functions").At(c.Location)
	}
	if c.AggOrder != nil {
		return nil, pgerror.Newf(pgerrcode.FeatureNotSupported,
			"aggregate ORDER BY is not implemented for window functions").At(c.Location)
	}
	w := &windowCall{fn: windowFunctions[f.Name]}
	var err error
	switch {
	case f.Kind == 'a':
		if w.agg, err = a.aggregateCall(f, args, c, s); err != nil {
			return nil, err
		}
		w.args = w.agg.args
	case w.fn == nil:
		return nil, pgerror.Unsupported("window function %s", f.Name).At(c.Location)
	case c.AggFilter != nil:
		return nil, pgerror.Newf(pgerrcode.FeatureNotSupported,
			"FILTER is not implemented for non-aggregate window functions").At(c.Location)
	default:
		if w.args, err = a.arguments(f, args, c.Location); err != nil {
			return nil, err
		}
	}
	if slices.ContainsFunc(w.args, readsSet(s.level.sets)) {
		return nil, pgerror.Newf(pgerrcode.FeatureNotSupported, "window function calls cannot contain set-returning function calls").At(c.Location)
	}
	inner := s.within(clauseWindow)
	framed, err := a.windowDef(w, c.Over, inner, 0)
	if err != nil {
		return nil, err
	}
	if err := a.windowFrame(w, framed, inner); err != nil {
		return nil, err
	}
	w.text = w.describe(f.Name)
	s.level.windows = append(s.level.windows, w)
	volatile := slices.ContainsFunc(w.args, isVolatile) || (w.agg != nil && w.agg.isVolatile())
	return &computed{slot: &w.slot, t: f.ResultType, text: w.text, volatile: volatile}, nil
}

// windowDef adds the keys of a window definition to w, after the keys of the window that the definition refers to. The
// parameter followed counts the references that have led to def. windowDef returns the nearest definition that has a
// frame clause.
func (a *analyzer) windowDef(
	w *windowCall, def *pg_query.WindowDef, s *scope, followed int,
) (framed *pg_query.WindowDef, err error) {
	a.work.enter()
	defer a.work.leave()
	name := cmp.Or(def.Name, def.Refname)
	if name != "" {
		base, err := s.level.namedWindow(name, followed)
		if err != nil {
			return nil, pgerror.At(err, def.Location)
		}
		if framed, err = a.windowDef(w, base, s, followed+1); err != nil {
			return nil, err
		}
	}
	if framed == nil || def.FrameOptions&frameNonDefault != 0 {
		framed = def
	}
	partition, order, err := a.windowKeys(def, s)
	overrides := func(clause string) error {
		return pgerror.Newf(pgerrcode.WindowingError, "cannot override %s clause of window \"%s\"", clause, name).
			At(def.Location)
	}
	switch {
	case err != nil:
		return nil, err
	case contradicts(partition, w.partition):
		return nil, overrides("PARTITION BY")
	case contradicts(order, w.order):
		return nil, overrides("ORDER BY")
	}
	if partition != nil {
		w.partition = partition
	}
	if order != nil {
		w.order = order
	}
	return framed, nil
}

// contradicts reports whether a window's own keys conflict with the keys of its base window. There is no conflict if
// the window has no keys of its own, or if its keys begin with all keys of the base window.
func contradicts[K fmt.Stringer](own, base []K) bool {
	same := func(a, b K) bool { return a.String() == b.String() }
	return own != nil && !slices.EqualFunc(own[:min(len(own), len(base))], base, same)
}

// namedWindow finds a definition in the WINDOW clause. The parameter followed counts the references that have led
// here, in order to detect a cycle.
func (l *levelState) namedWindow(name string, followed int) (*pg_query.WindowDef, error) {
	def, ok := l.namedWindows[name]
	if ok && followed < len(l.namedWindows) {
		return def, nil
	}
	err := pgerror.Newf(pgerrcode.UndefinedObject, "window \"%s\" does not exist", name)
	if ok {
		err = err.WithDetail("A window cannot be defined by itself.")
	}
	return nil, err
}

// windowKeys analyzes the PARTITION BY and the ORDER BY of a window definition, without the clauses that it inherits
// from another window.
func (a *analyzer) windowKeys(def *pg_query.WindowDef, s *scope) (partition []expr, order []sortKey, _ error) {
	for _, n := range def.PartitionClause {
		e, err := a.windowKey(n, s)
		if err != nil {
			return nil, nil, err
		}
		if !datum.Comparable(e.typ()) {
			return nil, nil, noEquality(e.typ(), syntax.Location(n))
		}
		partition = append(partition, e)
	}
	keys, err := sortKeysOf(def.OrderClause, func(n *pg_query.Node) (expr, error) { return a.windowKey(n, s) })
	return partition, distinctKeys(keys), err
}

// windowKey analyzes an expression of PARTITION BY or ORDER BY only once, however many calls name its window.
func (a *analyzer) windowKey(n *pg_query.Node, s *scope) (expr, error) {
	if e := s.level.windowKeys[n]; e != nil {
		a.work.reuse(e)
		return e, nil
	}
	e, err := a.expr(n, s)
	if err != nil {
		return nil, err
	}
	if s.level.windowKeys == nil {
		s.level.windowKeys = map[*pg_query.Node]expr{}
	}
	s.level.windowKeys[n], err = a.unknownToText(e)
	return s.level.windowKeys[n], err
}

// Bits of WindowDef.frame_options, as in PostgreSQL's parsenodes.h.
const (
	frameNonDefault              = 0x00001
	frameRows                    = 0x00004
	frameGroups                  = 0x00008
	frameStartUnboundedPreceding = 0x00020
	frameEndUnboundedFollowing   = 0x00100
	frameStartOffsetPreceding    = 0x00800
	frameEndOffsetPreceding      = 0x01000
	frameStartOffsetFollowing    = 0x02000
	frameEndOffsetFollowing      = 0x04000
	frameExcludeCurrent          = 0x08000
	frameExcludeGroup            = 0x10000
	frameExcludeTies             = 0x20000
)

func (a *analyzer) windowFrame(w *windowCall, def *pg_query.WindowDef, s *scope) error {
	opts := def.FrameOptions
	w.frame = defaultFrame
	if opts&frameNonDefault == 0 {
		return nil
	}
	switch {
	case opts&frameExcludeCurrent != 0:
		w.frame.exclude = excludeCurrent
	case opts&frameExcludeGroup != 0:
		w.frame.exclude = excludeGroup
	case opts&frameExcludeTies != 0:
		w.frame.exclude = excludeTies
	}
	switch {
	case opts&frameRows != 0:
		w.frame.mode = rowsFrame
	case opts&frameGroups != 0:
		w.frame.mode = groupsFrame
		if len(w.order) == 0 {
			return pgerror.Newf(pgerrcode.WindowingError, "GROUPS mode requires an ORDER BY clause").At(def.Location)
		}
	}
	w.frame.start = frameBound{unbounded: opts&frameStartUnboundedPreceding != 0, preceding: opts&(frameStartOffsetPreceding|frameStartUnboundedPreceding) != 0}
	if opts&(frameStartOffsetPreceding|frameStartOffsetFollowing) != 0 {
		if err := a.frameOffset(w, &w.frame.start, def.StartOffset, def.Location, s); err != nil {
			return err
		}
	}
	w.frame.end = frameBound{unbounded: opts&frameEndUnboundedFollowing != 0, preceding: opts&frameEndOffsetPreceding != 0}
	if opts&(frameEndOffsetPreceding|frameEndOffsetFollowing) != 0 {
		return a.frameOffset(w, &w.frame.end, def.EndOffset, def.Location, s)
	}
	return nil
}

// frameOffset analyzes the offset of one end: a number of rows or groups, or a distance.
func (a *analyzer) frameOffset(w *windowCall, b *frameBound, n *pg_query.Node, at int32, s *scope) (err error) {
	if w.frame.mode == rangeFrame {
		b.offset, b.distance, err = a.rangeBound(w, n, b.preceding, s, at)
	} else if b.offset, err = a.expr(n, s); err == nil {
		b.offset, err = a.coerce(b.offset, datum.Int8OID, -1, overload.AssignmentCast, syntax.Location(n))
	}
	if err == nil && reads(b.offset, readsRow) {
		return pgerror.Newf(pgerrcode.InvalidColumnReference, "argument of %s must not contain variables", w.frame.mode).At(syntax.Location(n))
	}
	return err
}

// readsRow reports whether e is a column of the current row, or a value computed for that row, such as an aggregate.
func readsRow(e expr) bool {
	switch e.(type) {
	case *column, *computed:
		return true
	}
	return false
}

func (w *windowCall) describe(name string) string {
	var b strings.Builder
	b.WriteString(name + "(" + joinStrings(w.args) + ")")
	if w.agg != nil && w.agg.filter != nil {
		b.WriteString(" FILTER " + w.agg.filter.String())
	}
	b.WriteString(" OVER (" + w.window())
	if w.frame != defaultFrame {
		b.WriteString(" " + w.frame.String())
	}
	b.WriteString(")")
	return b.String()
}

// window returns a key that is equal for calls with the same PARTITION BY and ORDER BY.
func (w *windowCall) window() string {
	order := strings.Join(mapped(w.order, sortKey.String), ", ")
	return "PARTITION BY " + joinStrings(w.partition) + " ORDER BY " + order
}

func (f windowFrame) String() string {
	exclusions := map[exclusion]string{excludeCurrent: " EXCLUDE CURRENT ROW", excludeGroup: " EXCLUDE GROUP", excludeTies: " EXCLUDE TIES"}
	return f.mode.String() + " BETWEEN " + f.start.String() + " AND " + f.end.String() + exclusions[f.exclude]
}

func (m frameMode) String() string { return [...]string{"RANGE", "ROWS", "GROUPS"}[m] }

func (b frameBound) String() string {
	direction := " FOLLOWING"
	if b.preceding {
		direction = " PRECEDING"
	}
	switch {
	case b.unbounded:
		return "UNBOUNDED" + direction
	case b.offset != nil:
		return b.offset.String() + direction
	}
	return "CURRENT ROW"
}
