package query

import (
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/builtins"
	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/overload"
	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/pgfront/query/syntax"
)

// rangeFunction analyzes functions in FROM: one, or several under ROWS FROM.
func (a *analyzer) rangeFunction(r *pg_query.RangeFunction, siblings *scope) (*source, error) {
	if len(r.Coldeflist) > 0 && r.Ordinality {
		return nil, pgerror.Newf(pgerrcode.SyntaxError, "WITH ORDINALITY cannot be used with a column definition list").
			WithHint("Put the column definition list inside ROWS FROM().").At(syntax.Location(r.Coldeflist[0]))
	}
	alias := ""
	if r.Alias != nil {
		alias = r.Alias.Aliasname
	}
	inner := &scope{outer: siblings, clause: clauseFrom}
	node := &functionNode{ordinality: r.Ordinality}
	var columns []outColumn
	for _, item := range r.Functions {
		parts := item.GetList().GetItems()
		call, defined := parts[0], r.Coldeflist
		if len(parts) > 1 && parts[1].GetList() != nil {
			defined = parts[1].GetList().Items
		}
		if f := call.GetFuncCall(); f != nil && isTail(f) && len(r.Functions) == 1 {
			return a.tail(f, r.Alias, defined, inner)
		} else if f != nil && isRead(f) && len(r.Functions) == 1 {
			return a.read(f, r, defined, inner)
		} else if f != nil && isVerify(f) && len(r.Functions) == 1 {
			return a.verify(f, r)
		} else if f != nil && isBackup(f) && len(r.Functions) == 1 {
			return a.backup(f, r)
		} else if f != nil && isStatementStats(f) && len(r.Functions) == 1 && !r.Ordinality && defined == nil {
			return a.statementStats(f, r.Alias, siblings)
		}
		added, err := a.functionItem(node, call, defined, inner)
		if err != nil {
			return nil, err
		}
		columns = append(columns, added...)
	}
	single := len(columns) == 1 && len(node.calls) == 1
	if single && alias != "" && (node.calls[0] == nil || node.calls[0].unnamed) {
		columns[0].name = alias // the alias of a scalar function names its column too
	} else if single && alias != "" && node.calls[0].scalarResult() {
		columns[0].synonym = alias
	}
	if alias == "" && len(columns) > 0 {
		alias = functionAlias(r)
	}
	if r.Ordinality {
		columns = append(columns, outColumn{name: "ordinality", t: datum.Int8OID, typmod: -1})
	}
	src := &source{plan: node, names: queryNames(alias, columns), width: len(columns), lateral: siblings.referenced}
	src.names.entries[0].scalar = single && !r.Ordinality
	if r.Alias != nil {
		if err := rename(&src.names, r.Alias, alias, 0); err != nil {
			return nil, err
		}
	}
	return src, nil
}

// scalarResult says whether the function returns values rather than rows of OUT columns.
func (c *setCall) scalarResult() bool { return len(c.shape) == 1 && c.info.Result != datum.RecordOID }

func functionAlias(r *pg_query.RangeFunction) string {
	call := r.Functions[0].GetList().GetItems()[0]
	return syntax.ColumnName(call)
}

// functionItem adds one function to the node and returns its columns. Those of a function that returns just a
// record are defined behind it.
func (a *analyzer) functionItem(node *functionNode, n *pg_query.Node, defined []*pg_query.Node, s *scope) ([]outColumn, error) {
	c := n.GetFuncCall()
	if c == nil {
		return a.scalarItem(node, n, s)
	}
	name, _ := overload.FunctionName(syntax.Names(c.Funcname))
	args, names, err := a.callArguments(c, s)
	if err != nil {
		return nil, err
	}
	if name == "unnest" && len(args) > 1 {
		return a.unnestMany(node, args, c.Location)
	}
	f, err := overload.FindFunction(name, typesOf(args), names, c.FuncVariadic, c.Location)
	if err == nil && defined != nil {
		return a.recordItem(node, f, args, defined, c.Location)
	}
	hasRowType := err == nil && names == nil && populatedShape(f, args) != nil
	if err == nil && !hasRowType && f.ResultType == datum.RecordOID && !strings.ContainsAny(f.ArgModes, "ot") {
		return nil, pgerror.Newf(pgerrcode.SyntaxError, "a column definition list is required for functions returning \"record\"").At(c.Location)
	}
	if err != nil || (!hasRowType && !returnsRows(f)) {
		return a.scalarItem(node, n, s)
	}
	if args, err = a.inOrder(f, args, names, c.Location); err != nil {
		return nil, err
	}
	call, err := a.newSetCall(f, args, c.Location)
	if err != nil {
		return nil, err
	}
	node.add(call, nil, len(call.shape))
	return slices.Clone(call.shape), nil
}

// returnsRows reports whether a function in FROM is a set, or has OUT parameters and is implemented as a set of one row.
func returnsRows(f *overload.Function) bool {
	_, asSet := builtins.Load().Set(f.Proc)
	return f.Set || asSet
}

// recordItem is a function with a column definition list.
func (a *analyzer) recordItem(node *functionNode, f *overload.Function, args []expr, defined []*pg_query.Node, at int32) ([]outColumn, error) {
	switch {
	case f.ResultType != datum.RecordOID:
		return nil, pgerror.Newf(pgerrcode.SyntaxError, "a column definition list is only allowed for functions returning \"record\"").At(at)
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
	if err != nil {
		return nil, err
	}
	node.add(call, nil, len(columns))
	return slices.Clone(columns), nil
}

// recordCall is a call of a function that makes rows with some columns of JSON objects.
func (a *analyzer) recordCall(f *overload.Function, args []expr, columns []outColumn, at int32) (*setCall, error) {
	var fields []builtins.RecordColumn
	for _, c := range columns {
		fields = append(fields, builtins.RecordColumn{Name: c.name, Type: c.t, Typmod: c.typmod})
	}
	args, err := a.arguments(f, args, at)
	if err != nil {
		return nil, err
	}
	types := typesOf(args)
	for _, c := range columns {
		types = append(types, c.t) // tells whether the catalog is looked at
	}
	return &setCall{fn: builtins.RecordFunc(f.Name, fields), args: args, info: call0(types, f.ResultType), shape: columns,
		text: f.Name + "(" + joinStrings(args) + ")"}, nil
}

// definedColumns analyzes a column definition list.
func (a *analyzer) definedColumns(defined []*pg_query.Node) (columns []outColumn, err error) {
	for _, n := range defined {
		def := n.GetColumnDef()
		if slices.ContainsFunc(columns, func(c outColumn) bool { return c.name == def.Colname }) {
			return nil, pgerror.Newf(pgerrcode.DuplicateColumn, "column name \"%s\" specified more than once", def.Colname).At(def.Location)
		}
		t, typmod, err := a.catalog.Type(def.TypeName)
		if err != nil {
			return nil, err
		}
		columns = append(columns, outColumn{name: def.Colname, t: t, typmod: typmod})
	}
	return columns, nil
}

// unnestMany is unnest(a, b, …): each array in a column of its own.
func (a *analyzer) unnestMany(node *functionNode, args []expr, at int32) ([]outColumn, error) {
	var columns []outColumn
	for _, arg := range args {
		f, err := overload.FindFunction("unnest", []OID{arg.typ()}, nil, false, at)
		if err != nil {
			return nil, err
		}
		call, err := a.newSetCall(f, []expr{arg}, at)
		if err != nil {
			return nil, err
		}
		node.add(call, nil, 1)
		columns = append(columns, call.shape...)
	}
	return columns, nil
}

// scalarItem is a function in FROM that returns one value.
func (a *analyzer) scalarItem(node *functionNode, n *pg_query.Node, s *scope) ([]outColumn, error) {
	e, err := a.typedExpr(n, s)
	if err != nil {
		return nil, err
	}
	if e.typ() == datum.RecordOID {
		return nil, pgerror.Newf(pgerrcode.SyntaxError, "a column definition list is required for functions returning \"record\"").At(syntax.Location(n))
	}
	node.add(nil, e, 1)
	return []outColumn{{name: syntax.ColumnName(n), t: e.typ(), typmod: typmodOf(e)}}, nil
}

// namedStream is the stream that the first argument of c names.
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

// scanSource is a relation that a function in FROM stands for.
func scanSource(scan *scanNode, as *pg_query.Alias) (*source, error) {
	return relationSource(scan, scan.rel.Desc(), scan.used, as)
}

func relationSource(plan planNode, desc *relation.Desc, used []bool, as *pg_query.Alias) (*source, error) {
	alias := desc.Name
	if as != nil {
		alias = as.Aliasname
	}
	src := &source{plan: plan, names: entryNames(desc, alias, used, 0), width: len(desc.Columns)}
	if as == nil {
		return src, nil
	}
	return src, rename(&src.names, as, alias, 0)
}

func isVerify(c *pg_query.FuncCall) bool {
	return slices.Equal(syntax.Names(c.Funcname), []string{"walle", "verify"}) || isVerifyArchive(c)
}

func isVerifyArchive(c *pg_query.FuncCall) bool {
	return slices.Equal(syntax.Names(c.Funcname), []string{"walle", "verify_archive"})
}

// defaultBorder is where runs of walle.verify() end if it is not said.
const defaultBorder = 4096

// verify analyzes walle.verify('stream' [, border]): what this node finds out
// about its own copy of a stream. walle.verify_archive('stream') is about its archived entries.
func (a *analyzer) verify(c *pg_query.FuncCall, r *pg_query.RangeFunction) (*source, error) {
	border, numbers := int64(defaultBorder), []string{"border"}
	if isVerifyArchive(c) {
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
	if isVerifyArchive(c) {
		return scanSource(newScan(v.VerifiedArchive()), r.Alias)
	}
	return scanSource(newScan(v.Verified(border)), r.Alias)
}

func isBackup(c *pg_query.FuncCall) bool {
	return slices.Equal(syntax.Names(c.Funcname), []string{"walle", "backup"})
}

// backup analyzes walle.backup('stream' [, first [, format [, local]]]): the entries with all that a copy of them needs.
func (a *analyzer) backup(c *pg_query.FuncCall, r *pg_query.RangeFunction) (*source, error) {
	first, format, local := int64(1), int64(1), int64(0)
	rel, err := a.streamAndNumbers(c, []string{"first_entry_id", "format", "local"}, &first, &format, &local)
	if err != nil {
		return nil, err
	}
	archive, ok := rel.(relation.Archive)
	if !ok {
		return nil, pgerror.Newf(pgerrcode.WrongObjectType, "\"%s\" is not a stream", rel.Desc().Name).At(c.Location)
	}
	return scanSource(newScan(archive.Backup(first, format, local != 0)), r.Alias)
}

// streamAndNumbers reads the arguments ('stream' [, n …]) of a function in schema walle. A number that is not given
// keeps its value. Their names are for errors.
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
		} else if *to[i], err = strconv.ParseInt(arg.GetAConst().GetFval().GetFval(), 10, 64); err != nil { // a bigint
			return nil, pgerror.Unsupported("%s() with a %s that is not an integer literal", function, names[i]).
				At(c.Location)
		}
	}
	return rel, nil
}
