package query

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/syntax"
)

// rangeFunction analyzes functions in FROM: one, or several under ROWS FROM.
func (a *analyzer) rangeFunction(r *pg_query.RangeFunction, siblings *scope) (*source, error) {
	if len(r.Coldeflist) > 0 && r.Ordinality {
		return nil, pgerror.Newf(pgerrcode.SyntaxError, "WITH ORDINALITY cannot be used with a column definition list").
			WithHint("Put the column definition list inside ROWS FROM().").At(syntax.Location(r.Coldeflist[0]))
	}
	inner := &scope{outer: siblings, clause: clauseFrom}
	node := &functionNode{ordinality: r.Ordinality}
	for _, item := range r.Functions {
		parts := item.GetList().GetItems()
		call, defined := parts[0], r.Coldeflist
		if len(parts) > 1 && parts[1].GetList() != nil {
			defined = parts[1].GetList().Items
		}
		if f := call.GetFuncCall(); f != nil && !syntax.IsAggregate(f) {
			if err := checkPlainCall(strings.Join(syntax.Names(f.Funcname), "."), f); err != nil {
				return nil, err
			}
			if src, err := a.relationFunction(f, r, defined, inner); src != nil || err != nil {
				return src, err
			}
		}
		calls, err := a.functionItem(call, defined, inner)
		if err != nil {
			return nil, err
		}
		node.calls = append(node.calls, calls...)
	}
	node.acts = anyActs(node.calls)
	node.shared = node.acts && !inner.usesOuter && siblings.mayRepeat(true)
	return functionSource(node, r, siblings)
}

// relationFunction analyzes a function that stands for a relation, such as tail(). It returns nil for other functions.
func (a *analyzer) relationFunction(
	f *pg_query.FuncCall, r *pg_query.RangeFunction, defined []*pg_query.Node, s *scope,
) (src *source, err error) {
	switch {
	case len(r.Functions) > 1:
	case isCallOf(f, "tail"), isCallOf(f, "walle", "tail"):
		src, err = a.tail(f, r.Alias, defined, s)
		defined = nil // tail() has consumed the column definition list
	case isCallOf(f, "walle", "read"):
		src, err = a.read(f, r.Alias, s)
	case isCallOf(f, "walle", "verify"), isCallOf(f, "walle", "verify_archive"):
		src, err = a.verify(f, r.Alias, s)
	case isCallOf(f, "walle", "backup"):
		src, err = a.backup(f, r.Alias, s)
	case isStatementStats(f):
		src, err = a.statementStats(f, r.Alias, s.outer)
	}
	name := strings.Join(syntax.Names(f.Funcname), ".")
	switch {
	case src != nil && r.Ordinality:
		return nil, pgerror.Unsupported("%s() WITH ORDINALITY", name).At(f.Location).
			WithHint("Leave it out. The column entry_id numbers the entries of a stream.")
	case src != nil && defined != nil:
		return nil, pgerror.Unsupported("%s() with a column definition list", name).At(f.Location).
			WithHint("Leave out the types of the columns.")
	}
	return src, err
}

func isCallOf(c *pg_query.FuncCall, name ...string) bool {
	return slices.Equal(syntax.Names(c.Funcname), name)
}

// functionSource returns the source for the calls of a functionNode, and names their columns.
func functionSource(node *functionNode, r *pg_query.RangeFunction, siblings *scope) (*source, error) {
	var columns []outColumn
	for _, c := range node.calls {
		columns = append(columns, c.shape...)
	}
	alias, single := r.Alias.GetAliasname(), len(node.calls) == 1 && node.calls[0].scalarResult()
	switch {
	case alias == "":
		alias = syntax.ColumnName(r.Functions[0].GetList().GetItems()[0])
	case single && node.calls[0].unnamed:
		columns[0].name = alias // the alias of a scalar function names its column too
	}
	if r.Ordinality {
		columns = append(columns, outColumn{name: "ordinality", t: datum.Int8OID, typmod: -1})
	}
	node.width = len(columns)
	src := &source{plan: node, names: queryNames(alias, columns), width: node.width, lateral: siblings.referenced}
	src.names.entries[0].scalar = single && !r.Ordinality
	return src, src.names.rename(r.Alias, 0)
}

// scalarResult reports whether the function returns single values, and not rows of OUT columns.
func (c *setCall) scalarResult() bool { return len(c.shape) == 1 && !c.record }

// functionItem returns the calls that one function in FROM stands for. The parameter defined is the function's column
// definition list.
func (a *analyzer) functionItem(n *pg_query.Node, defined []*pg_query.Node, s *scope) ([]*setCall, error) {
	c := n.GetFuncCall()
	if c == nil && defined != nil {
		return nil, errNeedlessColumns(syntax.Location(n))
	}
	if c == nil {
		return a.scalarItem(n, s)
	}
	name, _ := overload.FunctionName(syntax.Names(c.Funcname))
	args, names, err := a.callArguments(c, s)
	if err != nil {
		return nil, err
	}
	if name == "unnest" && len(args) > 1 {
		return a.unnestMany(args, defined, c.Location)
	}
	f, err := overload.FindFunction(name, typesOf(args), names, c.FuncVariadic, c.Location)
	if defined != nil {
		if err != nil {
			return nil, err
		}
		if args, err = a.inOrder(f, args, names, c.Location); err != nil {
			return nil, err
		}
		return a.recordItem(f, args, defined, c.Location)
	}
	hasRowType := err == nil && names == nil && populatedShape(f, args) != nil
	if err == nil && !hasRowType && f.ResultType == datum.RecordOID && !strings.ContainsAny(f.ArgModes, "ot") {
		return nil, pgerror.Newf(pgerrcode.SyntaxError, "a column definition list is required for functions returning \"record\"").At(c.Location)
	}
	if err != nil || (!hasRowType && !returnsRows(f)) {
		return a.scalarItem(n, s)
	}
	if args, err = a.inOrder(f, args, names, c.Location); err != nil {
		return nil, err
	}
	call, err := a.newSetCall(f, args, c.Location)
	return []*setCall{call}, err
}

// returnsRows reports whether a function in FROM is called as a set-returning function. That includes a function with
// OUT parameters, which is implemented as a set of one row.
func returnsRows(f *overload.Function) bool {
	_, asSet := builtins.Load().Set(f.Proc)
	return f.Set || asSet
}

// recordItem analyzes a function in FROM that has a column definition list.
func (a *analyzer) recordItem(f *overload.Function, args []expr, defined []*pg_query.Node, at int32) ([]*setCall, error) {
	switch {
	case f.ResultType != datum.RecordOID:
		return nil, errNeedlessColumns(at)
	case strings.ContainsAny(f.ArgModes, "ot"):
		return nil, pgerror.Newf(pgerrcode.SyntaxError, "a column definition list is redundant for a function with OUT parameters").At(at)
	case !strings.Contains(f.Name, "_to_record") && !strings.Contains(f.Name, "_populate_record"):
		return nil, pgerror.Unsupported("function %s", overload.Signature(f.Name, f.ArgTypes)).At(at)
	}
	columns, err := a.definedColumns(defined)
	if err != nil {
		return nil, err
	}
	call, err := a.recordCall(f, args, columns, at)
	return []*setCall{call}, err
}

func errNeedlessColumns(at int32) error {
	const message = `a column definition list is only allowed for functions returning "record"`
	return pgerror.Newf(pgerrcode.SyntaxError, message).At(at)
}

// recordCall builds a call of a function such as json_to_record, which converts JSON objects to rows with the given
// columns.
func (a *analyzer) recordCall(f *overload.Function, args []expr, columns []outColumn, at int32) (*setCall, error) {
	var fields []builtins.RecordColumn
	for _, c := range columns {
		fields = append(fields, builtins.RecordColumn{Name: c.name, Type: c.t, Typmod: c.typmod})
	}
	args, err := a.arguments(f, args, at)
	if err != nil {
		return nil, err
	}
	// Include the columns' types, which decide whether the call needs the catalog.
	types := append(typesOf(args), columnTypes(columns)...)
	return &setCall{fn: builtins.RecordFunc(f.Name, fields, a.env.CheckBytea), args: args, info: call0(types, f.ResultType),
		shape: columns, record: true, text: f.Name + "(" + joinStrings(args) + ")"}, nil
}

// definedColumns analyzes a column definition list.
func (a *analyzer) definedColumns(defined []*pg_query.Node) (columns []outColumn, err error) {
	for _, n := range defined {
		def := n.GetColumnDef()
		if slices.ContainsFunc(columns, func(c outColumn) bool { return c.name == def.Colname }) {
			return nil, pgerror.Newf(pgerrcode.DuplicateColumn, "column name \"%s\" specified more than once", def.Colname).At(def.Location)
		}
		t, typmod, err := a.catalog.Type(def.TypeName)
		if err == nil && def.CollClause != nil {
			err = checkCollation(def.CollClause, t)
		}
		if err != nil {
			return nil, err
		}
		columns = append(columns, outColumn{name: def.Colname, t: t, typmod: typmod})
	}
	return columns, nil
}

// unnestMany analyzes unnest(a, b, …), which returns each array in its own column. PostgreSQL refuses a column
// definition list for it. WALLE accepts a list whose types are those of the elements, and takes the columns' names
// from it.
func (a *analyzer) unnestMany(args []expr, defined []*pg_query.Node, at int32) ([]*setCall, error) {
	calls, err := tryMapped(args, func(arg expr) (*setCall, error) {
		f, err := overload.FindFunction("unnest", []OID{arg.typ()}, nil, false, at)
		if err != nil {
			return nil, err
		}
		return a.newSetCall(f, []expr{arg}, at)
	})
	if err != nil || defined == nil {
		return calls, err
	}
	columns, err := a.definedColumns(defined)
	fits := func(call *setCall, c outColumn) bool { return call.shape[0].t == c.t && c.typmod < 0 }
	if err != nil || !slices.EqualFunc(calls, columns, fits) {
		return nil, cmp.Or(err, errNeedlessColumns(at))
	}
	for i, call := range calls {
		call.shape[0].name = columns[i].name
	}
	return calls, nil
}

// scalarItem analyzes a function in FROM that returns one value.
func (a *analyzer) scalarItem(n *pg_query.Node, s *scope) ([]*setCall, error) {
	e, err := a.typedExpr(n, s)
	if err != nil {
		return nil, err
	}
	if e.typ() == datum.RecordOID {
		return nil, pgerror.Newf(pgerrcode.SyntaxError, "a column definition list is required for functions returning \"record\"").At(syntax.Location(n))
	}
	shape := []outColumn{{name: syntax.ColumnName(n), t: e.typ(), typmod: typmodOf(e)}}
	return []*setCall{{scalar: e, shape: shape, unnamed: true}}, nil
}

// namedStream returns the stream that the first argument of c names.
func (a *analyzer) namedStream(c *pg_query.FuncCall) (relation.Relation, error) {
	name := c.Args[0].GetAConst().GetSval()
	if name == nil {
		return nil, pgerror.Unsupported("%s() of a stream that is not named by a literal", syntax.Names(c.Funcname)[len(c.Funcname)-1]).At(c.Location)
	}
	return a.stream(name.Sval, c.Location)
}

// stream finds the stream that a text names.
func (a *analyzer) stream(text string, at int32) (relation.Relation, error) {
	schema, name, err := splitName(text)
	if err != nil {
		return nil, err
	}
	rel, err := a.relation(schema, name, at)
	if err == nil && rel.Desc().EntryID < 0 {
		err = pgerror.Newf(pgerrcode.WrongObjectType, "\"%s\" is not a stream", name).At(at)
	}
	return rel, err
}

// scanSource returns the source for a function in FROM that scans a relation. s is the scope of the function's
// arguments.
func scanSource(scan *scanNode, as *pg_query.Alias, s *scope) (*source, error) {
	return relationSource(scan, scan.rel.Desc(), scan.used, as, s)
}

func relationSource(plan planNode, desc *relation.Desc, used []bool, as *pg_query.Alias, s *scope) (*source, error) {
	names := entryNames(desc, cmp.Or(as.GetAliasname(), desc.Name), used, 0)
	return &source{plan: plan, names: names, width: len(desc.Columns), lateral: s.outer.referenced}, names.rename(as, 0)
}

// defaultBorder is the default for the argument border of walle.verify(). A reported run of entries ends at each multiple
// of border.
const defaultBorder = 4096

// verify analyzes walle.verify('stream' [, border]), which checks this node's copy of a stream, and
// walle.verify_archive('stream'), which checks the stream's archived entries.
func (a *analyzer) verify(c *pg_query.FuncCall, as *pg_query.Alias, s *scope) (*source, error) {
	archived := isCallOf(c, "walle", "verify_archive")
	border, numbers := int64(defaultBorder), []string{"border"}
	if archived {
		numbers = nil
	}
	rel, err := a.streamAndNumbers(c, numbers, &border)
	if err != nil {
		return nil, err
	}
	v, ok := rel.(relation.Verifier)
	if !ok {
		return nil, pgerror.Newf(pgerrcode.WrongObjectType, "\"%s\" is not a stream", rel.Desc().Name).At(c.Location)
	}
	if archived {
		return scanSource(newScan(v.VerifiedArchive()), as, s)
	}
	return scanSource(newScan(v.Verified(border)), as, s)
}

// backup analyzes walle.backup('stream' [, first [, format [, local]]]), which returns the entries with everything
// that is needed to restore them.
func (a *analyzer) backup(c *pg_query.FuncCall, as *pg_query.Alias, s *scope) (*source, error) {
	first, format, local := int64(1), int64(1), int64(0)
	rel, err := a.streamAndNumbers(c, []string{"first_entry_id", "format", "local"}, &first, &format, &local)
	if err != nil {
		return nil, err
	}
	archive, ok := rel.(relation.Archive)
	if !ok {
		return nil, pgerror.Newf(pgerrcode.WrongObjectType, "\"%s\" is not a stream", rel.Desc().Name).At(c.Location)
	}
	return scanSource(newScan(archive.Backup(first, format, local != 0)), as, s)
}

// streamAndNumbers reads the arguments ('stream' [, n …]) of a function in schema walle. It stores the i-th number in
// *to[i], and leaves that variable unchanged if the number is omitted. names[i] is the number's name in error messages.
func (a *analyzer) streamAndNumbers(c *pg_query.FuncCall, names []string, to ...*int64) (relation.Relation, error) {
	function := strings.Join(syntax.Names(c.Funcname), ".")
	if len(c.Args) < 1 || len(c.Args) > 1+len(names) {
		usage := function + "('stream')"
		if len(names) > 0 {
			usage += " or " + function + "('stream', " + strings.Join(names, ", ") + ")"
		}
		return nil, pgerror.Newf(pgerrcode.UndefinedFunction,
			"function %s with %d arguments does not exist", function, len(c.Args)).
			WithHint("Write %s.", usage).At(c.Location)
	}
	rel, err := a.namedStream(c)
	if err != nil {
		return nil, err
	}
	for i, arg := range c.Args[1:] {
		if small := arg.GetAConst().GetIval(); small != nil {
			*to[i] = int64(small.Ival)
		} else if *to[i], err = strconv.ParseInt(arg.GetAConst().GetFval().GetFval(), 10, 64); err != nil {
			// The parser stores a literal beyond int4 as a float.
			return nil, pgerror.Unsupported("%s() with a %s that is not an integer literal", function, names[i]).
				At(c.Location)
		}
	}
	return rel, nil
}
