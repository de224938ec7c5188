package query

import (
	"math"
	"slices"
	"time"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/syntax"
)

// The parameters of walle.read() after the stream, in their order.
const (
	readAfter = iota
	readKeys
	readMaxBytes
	readWait
	readUntil
	readContinuous
	readSilent
)

type readParameter struct {
	name    string
	t       OID
	cast    overload.CastContext
	omitted Value
}

var readParameters = [...]readParameter{
	readAfter:      {"after", datum.TextOID, overload.AssignmentCast, datum.Null},
	readKeys:       {"keys", datum.TextArrayOID, overload.ExplicitCast, datum.Null},
	readMaxBytes:   {"max_bytes", datum.Int8OID, overload.ImplicitCast, datum.Int(1 << 20)},
	readWait:       {"wait", datum.IntervalOID, overload.ExplicitCast, datum.IntervalValue(datum.Interval{})},
	readUntil:      {"until", datum.Int8OID, overload.ImplicitCast, datum.Int(math.MaxInt64)},
	readContinuous: {"continuous", datum.BoolOID, overload.ImplicitCast, datum.Bool(false)},
	readSilent:     {"silent", datum.BoolOID, overload.ImplicitCast, datum.Bool(false)},
}

const readUsage = "Write walle.read('stream', after => position). " +
	"The other arguments are keys, max_bytes, wait, until, continuous and silent."

// read analyzes walle.read('stream', …): one page of the entries that follow a position.
func (a *analyzer) read(c *pg_query.FuncCall, as *pg_query.Alias, s *scope) (*source, error) {
	pages, err := a.namedPages(c)
	if err != nil {
		return nil, err
	}
	desc := pages.Desc()
	node := &readNode{pages: pages, used: make([]bool, len(desc.Columns))}
	if err := a.readArguments(node, c, s); err != nil {
		return nil, err
	}
	a.reads = append(a.reads, pages)
	a.volatile++
	if node.isContinuous() {
		a.hasTail = true
	} else {
		a.pages++
	}
	return relationSource(node, desc, node.used, as, s)
}

func (a *analyzer) namedPages(c *pg_query.FuncCall) (relation.Pages, error) {
	streams, ok := a.env.Resolver.(relation.PageResolver)
	if !ok || len(c.Args) == 0 || c.Args[0].GetAConst().GetSval() == nil {
		return nil, pgerror.Unsupported("walle.read() of a stream that is not named by a literal").WithHint(readUsage).At(c.Location)
	}
	schema, name, err := splitName(c.Args[0].GetAConst().GetSval().Sval)
	if err != nil {
		return nil, err
	}
	if schema != "" && schema != "public" {
		return nil, pgerror.Newf(pgerrcode.WrongObjectType, "\"%s.%s\" is not a stream", schema, name).At(c.Location)
	}
	if schema == "" && !slices.Contains(a.catalog.SearchPath(), "public") {
		return nil, pgerror.Newf(pgerrcode.UndefinedTable, "relation \"%s\" does not exist", name).At(c.Location).
			WithDetail("All streams and tables are in schema public, which is not in search_path.").
			WithHint("Write public.%s, or put public into search_path.", datum.QuoteIdent(name))
	}
	return streams.Pages(name), nil
}

func (a *analyzer) readArguments(node *readNode, c *pg_query.FuncCall, s *scope) error {
	anyNamed := false
	for i, arg := range c.Args[1:] {
		if named := arg.GetNamedArgExpr(); named != nil {
			i = slices.IndexFunc(readParameters[:], func(p readParameter) bool { return p.name == named.Name })
			arg, anyNamed = named.Arg, true
		} else if anyNamed {
			return pgerror.Newf(pgerrcode.SyntaxError, "positional argument cannot follow named argument").At(syntax.Location(arg))
		}
		at := syntax.Location(arg)
		if i < 0 || i >= len(readParameters) {
			return pgerror.Newf(pgerrcode.UndefinedFunction, "function walle.read has no such argument").WithHint(readUsage).At(at)
		}
		p := readParameters[i]
		if node.args[i] != nil {
			return pgerror.Newf(pgerrcode.SyntaxError, "argument name \"%s\" used more than once", p.name).At(at)
		}
		e, err := a.expr(arg, s)
		if err != nil {
			return err
		}
		if node.args[i], err = a.coerce(e, p.t, -1, p.cast, at); err != nil {
			return err
		}
	}
	return nil
}

// readNode is a call of walle.read(). Conditions are never pushed into it, because the rows that it returns determine
// where the page ends.
type readNode struct {
	pages relation.Pages
	args  [len(readParameters)]expr // nil if omitted
	used  []bool
	// leads says that the statement reads other streams for each entry that this call returns. The entries of a page
	// may be newer than the statement's snapshot, so even a single page then counts as a tail: see tail_rule.go.
	leads bool
}

func (n *readNode) follows() bool { return n.leads || n.isContinuous() }

func (n *readNode) mayWait() bool { return n.args[readWait] != nil }

// isContinuous reports whether the call may be continuous. It returns true if the argument is known only at run time.
func (n *readNode) isContinuous() bool {
	if c, ok := n.args[readContinuous].(*constant); ok {
		return !c.value.IsNull() && c.value.Bool()
	}
	return n.args[readContinuous] != nil
}

func (n *readNode) children() []planNode { return nil }

func (n *readNode) estimate(*explainer) Estimate {
	return Estimate{Rows: callRows, Width: valueWidth * len(n.used), Total: callRows * rowCost}
}

func (n *readNode) explain(*explainer) *ExplainNode { return &ExplainNode{Type: "Function Scan"} }

// spec evaluates the arguments. Like the bounds of a tail, the arguments read the statement's snapshot.
func (n *readNode) spec(r *run, outer *frame) (none relation.PageSpec, _ error) {
	defer r.leaveSnapshot(r.enterSnapshot())
	var args [len(readParameters)]Value
	for i, p := range readParameters {
		if n.args[i] == nil {
			args[i] = p.omitted
			continue
		}
		v, err := n.args[i].eval(&frame{outer: outer, run: r})
		if err != nil {
			return none, err
		}
		// Refuse nulls. For example, a customer's key that is null by mistake must not return the entries of all
		// customers.
		if (v.IsNull() && i != readAfter) || (i == readKeys && slices.ContainsFunc(v.Array().Elems, Value.IsNull)) {
			return none, pgerror.Newf(pgerrcode.NullValueNotAllowedDataException, "%s of walle.read() must not be null", p.name).
				WithHint("Leave the argument out to get its default.")
		}
		args[i] = v
	}
	return pageSpec(args[:])
}

func (n *readNode) open(r *run, outer *frame) (Rows, error) {
	spec, err := n.spec(r, outer)
	if err != nil {
		return nil, err
	}
	spec.Columns, spec.Codec, spec.Leads = n.used, r.Codec, n.follows()
	r.Catalog.CountSeek(n.pages.Desc(), spec.Keys != nil)
	return r.view(n.pages).(relation.Pages).ReadPage(r.Ctx, spec)
}

func pageSpec(args []Value) (relation.PageSpec, error) {
	wait := args[readWait].Interval()
	spec := relation.PageSpec{
		After: args[readAfter], MaxBytes: args[readMaxBytes].Int(), Wait: time.Duration(wait.Micros) * time.Microsecond,
		Until: args[readUntil].Int(), Continuous: args[readContinuous].Bool(), Silent: args[readSilent].Bool(),
	}
	if !args[readKeys].IsNull() {
		spec.Keys = args[readKeys].Array()
	}
	switch {
	case spec.MaxBytes < 0 || spec.Until < 0:
		return spec, pgerror.Newf(pgerrcode.InvalidParameterValue, "max_bytes and until of walle.read() must not be negative")
	case wait.Months != 0 || wait.Days != 0 || wait.Micros < 0 || wait.Micros > time.Hour.Microseconds():
		return spec, pgerror.Newf(pgerrcode.InvalidParameterValue, "wait of walle.read() must be between 0 and 1 hour")
	case spec.Continuous && spec.Wait < 10*time.Millisecond:
		return spec, pgerror.Newf(pgerrcode.InvalidParameterValue, "a continuous walle.read() needs a wait of at least 10 ms").
			WithHint("Add wait => '2s'.")
	}
	return spec, nil
}
