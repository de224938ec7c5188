package sql

import (
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"
	"google.golang.org/protobuf/proto"

	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/syntax"
)

// CutAtColumns prints an expression that has no parameters in a normal form. The form is enclosed in parentheses unless
// the expression is a column or a call. CutAtColumns returns the names of the expression's columns, and the texts
// before, between and after those columns.
func CutAtColumns(e *pg_query.Node) (texts, columns []string, err error) {
	var names []string
	e = proto.CloneOf(e)
	for n := range nodesOf[*pg_query.Node](e) {
		if call := n.GetFuncCall(); call != nil { // the printer omits the parentheses around a form such as AT TIME ZONE
			call.Funcformat = pg_query.CoercionForm_COERCE_EXPLICIT_CALL
			// Print the built-in name, so that a dump needs no extension and any release can read it.
			if overload.IsUUIDAlias(syntax.Names(call.Funcname)) {
				call.Funcname = []*pg_query.Node{pg_query.MakeStrNode("gen_random_uuid")}
			}
		}
		if fields := n.GetColumnRef().GetFields(); fields != nil {
			names = append(names, fields[len(fields)-1].GetString_().GetSval())
			n.Node = pg_query.MakeParamRefNode(int32(len(names)), -1).Node
		}
	}
	text, err := printFaithfully(e)
	if err != nil {
		return nil, nil, err
	}
	if e.GetParamRef() == nil && e.GetFuncCall() == nil {
		text = "(" + text + ")"
	}
	p, at := pieceOf(text), 0
	for _, t := range p.tokens {
		if t.kind == tokenParam {
			number, _ := strconv.Atoi(p.text(t)[1:]) // the printer above has written this number, so it is valid
			texts, columns, at = append(texts, text[at:t.start]), append(columns, names[number-1]), int(t.end)
		}
	}
	return append(texts, text[at:]), columns, nil
}

// printFaithfully prints e so that the text parses back to the same structure. pg_query's printer omits some necessary
// parentheses, as in (a IS NULL)::int + 1. In such a case, every inner operation is put in parentheses. In all other cases
// the printer's own text must be kept: existing catalogs store it, and CREATE OR ALTER recognizes a check, default or
// index by its text.
func printFaithfully(e *pg_query.Node) (string, error) {
	plain, err := printPlain(e)
	if err != nil {
		return "", err
	}
	enclosed, err := printEnclosed(e)
	if err != nil {
		return "", err
	}
	// "" means that the text is too deeply nested to be parsed again.
	if meant := structureOf(enclosed); meant == "" || structureOf(plain) == meant {
		return plain, nil
	}
	return enclosed, nil
}

// structureOf returns a text that is the same for all expressions that parse to the same tree. It returns "" after an
// error.
func structureOf(expression string) string {
	list, err := Parse("SELECT (" + expression + ")")
	if err != nil {
		return ""
	}
	text, _ := printEnclosed(list[0].(*Select).Stmt.TargetList[0].GetResTarget().Val)
	return text
}

// maxPrintedDepth limits the nesting of the protobuf messages that pg_query prints. It unpacks them in C, with about
// 1 kB of stack for each level, and a thread may have only 4 MiB: see CheckStack.
const maxPrintedDepth = 3400

func printPlain(e *pg_query.Node) (string, error) {
	if deeperThan(e.ProtoReflect(), maxPrintedDepth) {
		return "", pgerror.Newf(pgerrcode.StatementTooComplex, "expression is nested too deep to be stored").
			WithDetail("It may have about %d operators or calls within each other.", maxPrintedDepth/4).
			WithHint("Split it into several checks, or compute the value in the INSERT.")
	}
	selection := &pg_query.SelectStmt{TargetList: []*pg_query.Node{pg_query.MakeResTargetNodeWithVal(e, -1)},
		Op: pg_query.SetOperation_SETOP_NONE, LimitOption: pg_query.LimitOption_LIMIT_OPTION_DEFAULT}
	stmt := &pg_query.Node{Node: &pg_query.Node_SelectStmt{SelectStmt: selection}}
	text, err := pg_query.Deparse(&pg_query.ParseResult{Stmts: []*pg_query.RawStmt{{Stmt: stmt}}})
	return strings.TrimPrefix(text, "SELECT "), err
}

// printEnclosed puts every inner operation in parentheses, as PostgreSQL does. A tree has no node for parentheses, so they
// are printed as the call of a function, whose name is then removed.
func printEnclosed(e *pg_query.Node) (string, error) {
	const function = "walle_parentheses"
	enclosed := func(n *pg_query.Node) *pg_query.Node {
		return pg_query.MakeFuncCallNode([]*pg_query.Node{pg_query.MakeStrNode(function)}, []*pg_query.Node{n}, -1)
	}
	e = proto.CloneOf(e)
	for _, n := range slices.Collect(nodesOf[*pg_query.Node](e)) {
		switch part := n.Node.(type) {
		case *pg_query.Node_AExpr, *pg_query.Node_BoolExpr, *pg_query.Node_NullTest, *pg_query.Node_BooleanTest,
			*pg_query.Node_CollateClause, *pg_query.Node_JsonIsPredicate:
			if n != e {
				n.Node = enclosed(&pg_query.Node{Node: n.Node}).Node
			}
		case *pg_query.Node_AIndirection:
			if arg := part.AIndirection.Arg; arg.GetParamRef() == nil {
				part.AIndirection.Arg = enclosed(arg)
			}
		}
	}
	text, err := printPlain(e)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	p, at := pieceOf(text), 0
	for _, t := range p.tokens {
		if p.text(t) == function {
			out.WriteString(text[at:t.start])
			at = int(t.end)
		}
	}
	return out.String() + text[at:], nil
}
