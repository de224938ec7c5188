package query

import (
	"context"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/tempfile"
)

// The words of other packages that callers meet everywhere.
type (
	Rows  = relation.Rows
	Value = datum.Value
	OID   = datum.OID
	Codec = datum.Codec
	Style = datum.Style
)

// Env is what a statement is planned in.
type Env struct {
	Resolver relation.Resolver
	Session  pgcatalog.Session
	// ParamTypes are the types given in Parse; 0, or a missing one, is inferred.
	ParamTypes []OID
	// WorkMem bounds the bytes that one sort, hash or aggregate may hold. 0 means 64 MiB.
	WorkMem int64
	// Temp takes what does not fit; with nil a statement fails with 53200.
	Temp *tempfile.Space
	// Memory bounds what all statements of the process keep; nil for no bound.
	Memory *memory.Limit
	// Account counts it for the role of the session; with nil, scans have no workers.
	Account *memory.Account
	// MayRead returns an error if the session must not read a relation. It is asked for all relations that a
	// statement names, each time the statement starts; nil allows all.
	MayRead func(relation.Relation) error
	// Snapshot is called each time a statement that names relations starts. With nil, they are read as they are.
	// tables are those that it names in FROM, and relation.Followed streams. With growing, each read of a View also finds
	// the rows that were added since the previous one.
	Snapshot func(ctx context.Context, tables []relation.Relation, growing bool) (relation.Snapshot, error)
	// NoteTail is called for each tail() that is planned, in any part of a statement. It may be nil.
	NoteTail func()
	// NoteRowType is the same for each use of a relation as a type.
	NoteRowType func()
	// Running returns the context of the statement that is being planned. It may be nil, and may return nil.
	Running func() context.Context
	// CheckBytea may refuse a text that a literal or a cast of the statement reads as a bytea. It may be nil. Any goroutine
	// may call it.
	CheckBytea func(text string) error
}

// parseText reads a text as a value of a type, and asks CheckBytea for a bytea and for the elements of an array of them.
func (e *Env) parseText(codec *Codec, t OID, text string) (Value, error) {
	v, err := codec.ParseText(t, text)
	if err != nil || e.CheckBytea == nil {
		return v, err
	}
	return v, datum.CheckByteaInput(codec, t, text, e.CheckBytea)
}

// mayRead asks Env.MayRead for some relations.
func (e *Env) mayRead(list []relation.Relation) error {
	if e.MayRead == nil {
		return nil
	}
	for _, rel := range list {
		if err := e.MayRead(rel); err != nil {
			return err
		}
	}
	return nil
}

// setting returns "" if there is no session, or if the session does not have the setting.
func (e *Env) setting(name string) (value string) {
	if e.Session != nil {
		value, _ = e.Session.Setting(name)
	}
	return value
}

func (e Env) catalog() pgcatalog.Catalog {
	return pgcatalog.Catalog{Resolver: e.Resolver, Session: e.Session}
}

// NewCodec makes the codec for env's session as its settings are now.
func NewCodec(env Env) *Codec {
	codec := env.catalog().Codec()
	codec.Room = env.room()
	return codec
}

func (e Env) room() memory.Room { return memory.Room{Node: e.Memory, Account: e.Account} }

// Field describes a column of a result, as RowDescription does.
type Field struct {
	Name   string
	Type   OID
	Size   int16 // bytes of a fixed-size type, -1 otherwise
	Typmod int32 // -1 if none
	relation.Origin
}

// Planner plans the parts of one statement: parameters are numbered and inferred across
// all of them. It is used once, by one goroutine.
//
//	SELECT          Select
//	INSERT … VALUES Exprs for each row, then Returning
//	INSERT … SELECT SelectInto, then Returning
//	EXECUTE, LIMIT  Exprs
//
// After the last part, Params closes it.
type Planner struct {
	a     *analyzer
	begun bool // inBestTyping has analyzed the first part
}

// NewPlanner starts the planning of a statement.
func NewPlanner(env Env) *Planner { return &Planner{a: newAnalyzer(env)} }

// Target is a column or argument that an expression is assigned to.
type Target struct {
	Name   string // of the column, for messages
	Type   OID
	Typmod int32 // -1 if none
	// Optional says that a query may have no column for this target and those after it.
	Optional bool
	// Default is the value of DEFAULT in the VALUES of SelectInto; nil refuses it.
	Default *Value
}

// Plan plans a whole SELECT (or VALUES) statement.
func Plan(stmt *pg_query.SelectStmt, env Env) (*Prepared, error) {
	p := NewPlanner(env)
	prepared, err := p.Select(stmt)
	if err != nil {
		return nil, err
	}
	if _, err := p.Params(); err != nil {
		return nil, err
	}
	return prepared, nil
}

// PlanText parses and plans one SELECT. It is for tests and tools: a session has the tree,
// and has bounded the text before.
func PlanText(sql string, env Env) (*Prepared, error) {
	tree, err := pg_query.Parse(sql)
	if err != nil {
		code := pgerrcode.SyntaxError
		if strings.HasPrefix(err.Error(), "frame ") {
			code = pgerrcode.WindowingError
		}
		return nil, pgerror.Newf(code, "%v", err)
	}
	if len(tree.Stmts) != 1 || tree.Stmts[0].Stmt.GetSelectStmt() == nil {
		return nil, pgerror.Newf(pgerrcode.FeatureNotSupported, "not one SELECT: %s", sql)
	}
	return Plan(tree.Stmts[0].Stmt.GetSelectStmt(), env)
}

// Select plans a SELECT, VALUES or set operation.
func (p *Planner) Select(stmt *pg_query.SelectStmt) (*Prepared, error) {
	return p.SelectInto(stmt, nil)
}

// SelectInto plans a SELECT whose columns are assigned to targets, as INSERT … SELECT does.
func (p *Planner) SelectInto(stmt *pg_query.SelectStmt, targets []Target) (prepared *Prepared, err error) {
	defer pgerror.Recover(&err)
	return inBestTyping(p, func(a *analyzer) (*Prepared, error) { return a.prepareSelect(stmt, targets) })
}

// Exprs plans scalar expressions without a row to refer to, each assigned to its target;
// a SetToDefault node is refused (the caller knows the defaults).
func (p *Planner) Exprs(nodes []*pg_query.Node, targets []Target) (exprs *Exprs, err error) {
	defer pgerror.Recover(&err)
	return inBestTyping(p, func(a *analyzer) (*Exprs, error) { return a.prepareExprs(nodes, targets) })
}

// Returning plans a RETURNING list over a row of rel.
func (p *Planner) Returning(list []*pg_query.Node, rel *relation.Desc) (exprs *Exprs, err error) {
	defer pgerror.Recover(&err)
	return p.a.prepareReturning(list, rel)
}

// Type looks up a type and its modifier.
func (p *Planner) Type(name *pg_query.TypeName) (t OID, typmod int32, err error) {
	return p.a.catalog.Type(name)
}

// Params returns the types of all parameters, or 42P18 if one cannot be told. It is called
// once, after the last part has been planned.
func (p *Planner) Params() ([]OID, error) {
	return p.a.params.finish()
}

// Prepared is a planned SELECT. It may be executed many times, one at a time.
type Prepared struct {
	fields []Field
	params *params
	env    Env
	root   planNode
	reads  []relation.Relation
	tables []relation.Relation
	spare  spareRun

	readsNothing bool
	hasTail      bool  // see analyzer
	readsAnew    *bool // nil until ReadsAnew has walked the plan
}

// HasTable reports whether a relation is among the tables of the statement's snapshot.
func (p *Prepared) HasTable(oid OID) bool {
	return slices.ContainsFunc(p.snapshotTables(), func(r relation.Relation) bool { return r.Desc().OID == oid })
}

// Columns describes the result.
func (p *Prepared) Columns() []Field { return p.fields }

// MayRun returns an error if the session must not read what the statement names, also if it may need no row of
// it. Execute asks by itself.
func (p *Prepared) MayRun() error { return p.env.mayRead(p.reads) }

// ParamTypes returns the inferred types of $1, $2 …
func (p *Prepared) ParamTypes() []OID { return p.params.types }

// CastsParams reports whether a function converts a parameter. That may happen for each row, whereas a literal is
// converted once.
func (p *Prepared) CastsParams() bool { return p.params.cast }

// Exprs is a planned list of scalar expressions.
type Exprs struct {
	fields []Field
	env    Env
	exprs  []expr
	reads  []relation.Relation
	tables []relation.Relation
	spare  spareRun
}

// MayRun is like Prepared.MayRun.
func (e *Exprs) MayRun() error { return e.env.mayRead(e.reads) }

// Columns describes the results (RETURNING).
func (e *Exprs) Columns() []Field { return e.fields }

// Tables returns the relations that the parts so far name in FROM.
func (p *Planner) Tables() []relation.Relation { return p.a.tables }

// HasTail reports whether a part so far follows a stream. If that has a computed name, Tables does not have it.
func (p *Planner) HasTail() bool { return p.a.hasTail }
