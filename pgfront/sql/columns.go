package sql

import (
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/pgerror"
)

// ColumnDef declares a column in CREATE STREAM or ADD COLUMN.
type ColumnDef struct {
	Name        string
	Type        *pg_query.TypeName
	NotNull     bool
	Nullable    bool           // the declaration says NULL explicitly
	Collated    bool           // it has a COLLATE clause, which names the one order that WALLE supports
	Default     *pg_query.Node // nil if there is none
	Counter     *CounterDef    // nil if the column has no counter
	IfNotExists bool           // ADD COLUMN has IF NOT EXISTS
}

// columnDefs reads a list of the form (name type …, …), as in CREATE TABLE.
func (p *Parser) columnDefs(s *CreateStream) {
	open := p.peek()
	tree := p.asTableStatement("CREATE TABLE t", min(p.closing(p.next)+1, len(p.tokens)))
	for _, element := range tree.GetCreateStmt().GetTableElts() {
		switch c := element.GetConstraint(); {
		case element.GetColumnDef() != nil:
			def, keys := p.columnDef(element.GetColumnDef())
			s.Columns, s.Unique = append(s.Columns, def), append(s.Unique, keys...)
			s.Checks = append(s.Checks, checksOf(element.GetColumnDef().GetConstraints()...)...)
		case isUnique(c):
			s.Unique = append(s.Unique, p.uniqueKey(c, ""))
		case isCheck(c):
			s.Checks = append(s.Checks, checksOf(element)...)
		case c != nil:
			p.refuseConstraint(c)
		default:
			p.refuse("LIKE", "List the columns.", open.start-p.base)
		}
	}
	if s.Columns == nil {
		p.refuse("an empty list of columns", "Declare a column. For a stream of bytes, use CREATE STREAM without parentheses.", open.start-p.base)
	}
}

// asTableStatement parses the tokens up to the given end with PostgreSQL's parser, as if they followed the given text,
// such as "CREATE TABLE t". The tokens keep their offsets, as in parseExpression.
func (p *Parser) asTableStatement(beginning string, end int) *pg_query.Node {
	tokens := p.tokens[p.next:end]
	p.next = end
	for _, t := range tokens {
		if t.kind == tokenWord || t.kind == tokenQuoted && p.query[t.start] == '"' {
			p.fail(p.checkIdentifier(t, unquote(p.text(t))))
		}
	}
	if p.err != nil {
		return nil
	}
	from, to := tokens[0].start, tokens[len(tokens)-1].end
	tree, err := p.parseTree(beginning + strings.Repeat(" ", int(from-p.base)-len(beginning)) + p.query[from:to])
	p.fail(err)
	return tree
}

func (p *Parser) columnDef(n *pg_query.ColumnDef) (def ColumnDef, unique []UniqueKey) {
	def = ColumnDef{Name: n.GetColname(), Type: n.GetTypeName(), Collated: n.GetCollClause() != nil}
	p.refuseColumnOptions(n)
	p.serial(&def)
	for _, node := range n.GetConstraints() {
		switch c := node.GetConstraint(); c.GetContype() {
		case pg_query.ConstrType_CONSTR_NULL:
			def.Nullable = true
		case pg_query.ConstrType_CONSTR_NOTNULL:
			def.NotNull = true
		case pg_query.ConstrType_CONSTR_UNIQUE, pg_query.ConstrType_CONSTR_PRIMARY:
			unique = append(unique, p.uniqueKey(c, def.Name))
		case pg_query.ConstrType_CONSTR_CHECK: // see checksOf
		case pg_query.ConstrType_CONSTR_ATTR_NOT_DEFERRABLE, pg_query.ConstrType_CONSTR_ATTR_IMMEDIATE:
		case pg_query.ConstrType_CONSTR_DEFAULT, pg_query.ConstrType_CONSTR_IDENTITY:
			if name, ok := maybeSequenceName(&def, c.GetRawExpr()); ok && def.Counter.Options == nil {
				def.Counter.Options = []Option{name}
				continue
			}
			if def.Default != nil || def.Counter != nil {
				p.failAt(c.GetLocation(), pgerror.Newf(pgerrcode.SyntaxError,
					"multiple default values specified for column \"%s\"", def.Name))
			}
			if def.Default = c.GetRawExpr(); def.Default == nil {
				p.identity(&def, c)
			}
		default:
			p.refuseConstraint(c)
		}
	}
	if def.Nullable && def.NotNull {
		p.failAt(n.GetLocation(), pgerror.Newf(pgerrcode.SyntaxError,
			"conflicting NULL/NOT NULL declarations for column \"%s\"", def.Name))
	}
	return def, unique
}

func (p *Parser) refuseColumnOptions(n *pg_query.ColumnDef) {
	if names := n.GetCollClause().GetCollname(); names != nil {
		if name := names[len(names)-1].GetString_().GetSval(); name != "C" && name != "POSIX" && name != "default" {
			p.refuse("COLLATE", `Texts sort by their bytes, as with COLLATE "C".`, n.GetCollClause().GetLocation())
		}
	}
	switch {
	case n.GetCompression() != "":
		p.refuse("COMPRESSION", hintLeaveOut, n.GetLocation())
	case n.GetStorageName() != "":
		p.refuse("STORAGE", hintLeaveOut, n.GetLocation())
	case n.GetFdwoptions() != nil:
		p.refuse("OPTIONS of a column", hintLeaveOut, n.GetLocation())
	}
}

// IsConstant reports whether an expression has only literals, operators and arrays. A cast of anything but a literal
// does not count, because it may be evaluated anew each time, as 'now'::text::date is.
func IsConstant(n *pg_query.Node) bool {
	switch e := n.GetNode().(type) {
	case *pg_query.Node_AConst:
		return true
	case *pg_query.Node_TypeCast:
		arg := e.TypeCast.GetArg()
		return arg.GetAConst() != nil || arg.GetAArrayExpr() != nil && IsConstant(arg)
	case *pg_query.Node_AExpr:
		return (e.AExpr.GetLexpr() == nil || IsConstant(e.AExpr.GetLexpr())) && IsConstant(e.AExpr.GetRexpr())
	case *pg_query.Node_AArrayExpr:
		for _, element := range e.AArrayExpr.GetElements() {
			if !IsConstant(element) {
				return false
			}
		}
		return true
	}
	return false
}

const (
	hintLeaveOut = "Leave it out."
	hintNumbered = "Declare the column in CREATE TABLE, or use the column entry_id, which numbers the entries."
)

func (p *Parser) refuseConstraint(c *pg_query.Constraint) {
	what, hint := "a deferrable constraint", hintLeaveOut
	switch c.GetContype() {
	case pg_query.ConstrType_CONSTR_FOREIGN:
		what, hint = "FOREIGN KEY", "Declare the column without REFERENCES. Joins need no constraint."
	case pg_query.ConstrType_CONSTR_EXCLUSION:
		what, hint = "EXCLUDE", "UNIQUE refuses equal values, and CHECK can test each row by itself."
	case pg_query.ConstrType_CONSTR_GENERATED:
		what, hint = "GENERATED ALWAYS AS", "Compute the value in the query. CREATE INDEX takes an expression."
	}
	p.refuse(what, hint, c.GetLocation())
}

// refuse fails the parse because of a feature of PostgreSQL's tables that streams lack.
func (p *Parser) refuse(what, hint string, location int32) {
	err := pgerror.Newf(pgerrcode.FeatureNotSupported, "%s is not supported for streams", what)
	if p.table {
		err.Message = what + " is not supported for append-only tables"
	}
	err.Hint = hint
	p.failAt(location, err)
}

func (p *Parser) failAt(location int32, err *pgerror.Error) {
	if p.err == nil {
		err.Position = position(p.query, int(p.base+max(location, 0)))
		p.err = err
	}
}
