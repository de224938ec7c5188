package sql

import (
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/pgerror"
)

// convert turns a statement from PostgreSQL's parser into a Statement of this package.
func (p piece) convert(node *pg_query.Node) (Statement, *pgerror.Error) {
	src, err := p.source()
	if err != nil {
		return nil, err
	}
	switch n := node.GetNode().(type) {
	case *pg_query.Node_InsertStmt:
		return p.insert(src, n.InsertStmt)
	case *pg_query.Node_SelectStmt:
		return p.selection(src, n.SelectStmt), nil
	case *pg_query.Node_ExplainStmt:
		return p.explain(src, n.ExplainStmt)
	case *pg_query.Node_CopyStmt:
		return p.copy(src, n.CopyStmt)
	case *pg_query.Node_PrepareStmt:
		return p.prepare(src, n.PrepareStmt)
	case *pg_query.Node_DeclareCursorStmt:
		return p.declare(src, n.DeclareCursorStmt)
	case *pg_query.Node_IndexStmt:
		return p.createIndex(src, n.IndexStmt)
	case *pg_query.Node_AlterTableStmt:
		if altersIndexStorage(n.AlterTableStmt) {
			return p.alterIndex(src, n.AlterTableStmt)
		}
	case *pg_query.Node_CreateExtensionStmt:
		if e := n.CreateExtensionStmt; slices.Contains([]string{"pg_stat_statements", "uuid-ossp", "pgcrypto", "plpgsql"}, e.Extname) {
			return &CreateExtension{Source: src, Name: e.Extname, IfNotExists: e.IfNotExists}, nil
		}
	case *pg_query.Node_CommentStmt:
		return comment(src, n.CommentStmt)
	case *pg_query.Node_RenameStmt:
		if renamesRelation(n.RenameStmt) {
			return p.renameRelation(src, n.RenameStmt)
		}
	case *pg_query.Node_DropStmt:
		if n.DropStmt.GetRemoveType() == pg_query.ObjectType_OBJECT_INDEX {
			return dropIndex(src, n.DropStmt)
		}
	case *pg_query.Node_CreateStmt:
		return otherTable(src, n.CreateStmt.GetRelation()), nil
	case *pg_query.Node_CreateSchemaStmt:
		if n.CreateSchemaStmt.GetSchemaname() == "public" && n.CreateSchemaStmt.GetIfNotExists() {
			return &CreateSchema{src}, nil
		}
	case *pg_query.Node_VacuumStmt:
		if n.VacuumStmt.GetIsVacuumcmd() {
			return p.vacuum(src, n.VacuumStmt), nil
		}
		return p.analyze(src, n.VacuumStmt)
	case *pg_query.Node_LockStmt:
		return p.lock(src, n.LockStmt)
	case *pg_query.Node_TransactionStmt:
		return p.transaction(src, n.TransactionStmt), nil
	}
	if s := p.setting(src, node); s != nil {
		return s, nil
	}
	if s := p.session(src, node); s != nil {
		return s, nil
	}
	if s, err := p.roles(src, node); s != nil || err != nil {
		return s, err
	}
	return p.unsupported(src), nil
}

// sub converts a nested statement. If the nested statement is one of WALLE's own, the tree has only a placeholder for
// it, so its text is parsed separately.
func (p piece) sub(node *pg_query.Node) (Statement, *pgerror.Error) {
	inner, ok := p.inner()
	if !ok {
		return nil, p.errSyntax(p.after)
	}
	if syntax := inner.syntax(); syntax != nil {
		return inner.parseOwn(syntax)
	}
	return inner.convert(node)
}

func (p piece) selection(src Source, n *pg_query.SelectStmt) Statement {
	switch {
	case intoClause(n):
		return &Unsupported{Source: src, What: "SELECT INTO", Hint: hintFor("CREATE TABLE")}
	case writesData(n.GetWithClause()):
		return &Unsupported{Source: src, What: "WITH of a statement that writes", Hint: "Only SELECT may stand in WITH."}
	}
	return &Select{Source: src, Stmt: n}
}

// intoClause finds INTO, which may stand in the first arm of a UNION.
func intoClause(n *pg_query.SelectStmt) bool {
	for ; n != nil; n = n.GetLarg() {
		if n.GetIntoClause() != nil {
			return true
		}
	}
	return false
}

// isQuery tells whether a statement returns rows without writing any.
func isQuery(s Statement) bool {
	switch s.(type) {
	case *Select, *TailStream:
		return true
	}
	return false
}

func isUnsupported(s Statement) bool {
	_, is := s.(*Unsupported)
	return is
}

func (p piece) explain(src Source, n *pg_query.ExplainStmt) (Statement, *pgerror.Error) {
	s := &Explain{Source: src, Options: options(n.GetOptions())}
	for _, o := range s.Options {
		if err := p.explainOption(s, o); err != nil {
			return nil, err
		}
	}
	inner, err := p.sub(n.GetQuery())
	if err != nil || isUnsupported(inner) {
		return inner, err
	}
	s.Statement = inner
	return s, nil
}

func (p piece) explainOption(s *Explain, o Option) *pgerror.Error {
	switch o.Name {
	case "analyze":
		return p.boolean(&s.Analyze, o)
	case "verbose":
		return p.boolean(&s.Verbose, o)
	case "costs", "settings", "generic_plan", "buffers", "wal", "timing", "summary":
		var ignored bool
		return p.boolean(&ignored, o)
	case "format":
		return p.explainFormat(&s.Format, o)
	}
	return p.errOption(pgerrcode.SyntaxError, `unrecognized EXPLAIN option "`+clip(o.Name)+`"`, o)
}

func (p piece) boolean(value *bool, o Option) *pgerror.Error {
	switch lower(o.Value) {
	case "true", "on", "1":
		*value = true
	case "false", "off", "0":
		*value = false
	default:
		return &pgerror.Error{Code: pgerrcode.SyntaxError, Message: o.Name + " requires a Boolean value"}
	}
	return nil
}

func (p piece) explainFormat(format *ExplainFormat, o Option) *pgerror.Error {
	switch o.Value {
	case "text":
		*format = ExplainText
	case "json":
		*format = ExplainJSON
	case "xml", "yaml":
		return p.errOption(pgerrcode.FeatureNotSupported, `EXPLAIN format "`+o.Value+`" is not supported`, o)
	default:
		return p.errOption(pgerrcode.InvalidParameterValue, `unrecognized value for EXPLAIN option "format": "`+clip(o.Value)+`"`, o)
	}
	return nil
}

func (p piece) errOption(code, message string, o Option) *pgerror.Error {
	return &pgerror.Error{Code: code, Message: message, Position: position(p.query, int(p.base+o.Location))}
}

func (p piece) copy(src Source, n *pg_query.CopyStmt) (Statement, *pgerror.Error) {
	if n.GetIsProgram() || n.GetFilename() != "" {
		return &Unsupported{Source: src, What: "COPY to or from a file or program", Hint: "Use COPY … FROM STDIN or COPY … TO STDOUT, or psql's \\copy."}, nil
	}
	s := &Copy{Source: src, From: n.GetIsFrom(), Options: options(n.GetOptions()), Where: n.GetWhereClause()}
	for _, name := range n.GetAttlist() {
		s.Columns = append(s.Columns, Column{Name: name.GetString_().GetSval(), Location: -1})
	}
	var err *pgerror.Error
	if n.GetQuery() == nil {
		s.Stream, err = p.relation(n.GetRelation())
		return s, err
	}
	if s.Query, err = p.sub(n.GetQuery()); err != nil || isUnsupported(s.Query) {
		return s.Query, err
	}
	if !isQuery(s.Query) {
		return &Unsupported{Source: src, What: "COPY of " + s.Query.Tag(), Hint: "Use COPY (SELECT …) TO STDOUT."}, nil
	}
	return s, nil
}

func (p piece) prepare(src Source, n *pg_query.PrepareStmt) (Statement, *pgerror.Error) {
	src.params = 0 // the parameters belong to the inner statement, and EXECUTE supplies their values
	s := &Prepare{Source: src, Name: n.GetName()}
	for _, t := range n.GetArgtypes() {
		s.Types = append(s.Types, t.GetTypeName())
	}
	inner, err := p.sub(n.GetQuery())
	if err != nil || isUnsupported(inner) {
		return inner, err
	}
	s.Statement = inner
	return s, nil
}

// Bits of DeclareCursorStmt.options: CURSOR_OPT_… of PostgreSQL's parsenodes.h.
const (
	cursorBinary   = 0x0001
	cursorScroll   = 0x0002
	cursorNoScroll = 0x0004
	cursorHold     = 0x0020
)

func (p piece) declare(src Source, n *pg_query.DeclareCursorStmt) (Statement, *pgerror.Error) {
	const scrolls = cursorScroll | cursorNoScroll
	if n.GetOptions()&scrolls == scrolls {
		return nil, &pgerror.Error{Code: pgerrcode.InvalidCursorDefinition, Message: "cannot specify both SCROLL and NO SCROLL"}
	}
	query, err := p.sub(n.GetQuery())
	if err != nil || isUnsupported(query) {
		return query, err
	}
	if !isQuery(query) {
		return &Unsupported{Source: src, What: "a cursor for " + query.Tag()}, nil
	}
	return &DeclareCursor{
		Source:   src,
		Name:     n.GetPortalname(),
		Binary:   n.GetOptions()&cursorBinary != 0,
		Scroll:   n.GetOptions()&cursorScroll != 0,
		NoScroll: n.GetOptions()&cursorNoScroll != 0,
		Hold:     n.GetOptions()&cursorHold != 0,
		Query:    query,
	}, nil
}
