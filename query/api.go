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

// Aliases for the types of other packages that nearly every caller needs.
type (
	Rows  = relation.Rows
	Value = datum.Value
	OID   = datum.OID
	Codec = datum.Codec
	Style = datum.Style
)

// Env is the environment in which a statement is planned and run: its session, its catalog and its limits.
type Env struct {
	Resolver relation.Resolver
	Session  pgcatalog.Session
	// ParamTypes lists the types that the client has given in its Parse message. A type that is 0 or missing is
	// inferred.
	ParamTypes []OID
	// WorkMem bounds the bytes that one sort, hash or aggregate may hold. 0 means 64 MiB.
	WorkMem int64
	// Temp holds the rows that do not fit into memory. If it is nil, such a statement fails with 53200.
	Temp *tempfile.Space
	// Memory bounds what all statements of the process keep; nil for no bound.
	Memory *memory.Limit
	// Account charges the statement's memory to the session's role. If it is nil, scans get no parallel workers.
	Account *memory.Account
	// MayRead returns an error if the session must not read a relation. Each time a statement starts, it is called for
	// every relation that the statement names. If it is nil, everything is allowed.
	MayRead func(relation.Relation) error
	// Snapshot is called at the start of each statement that names relations. If it is nil, the statement reads the
	// current state of each relation. The parameter tables lists the relations in FROM, and the relation.Followed
	// streams. If growing is true, each read of a View also finds the rows that were added since the previous read.
	Snapshot func(ctx context.Context, tables []relation.Relation, growing bool) (relation.Snapshot, error)
	// NoteTail is called for each tail() that is planned, in any part of a statement. It may be nil.
	NoteTail func()
	// NoteRowType is called for each use of a relation's name as a type. It may be nil.
	NoteRowType func()
	// Running returns the context of the statement that is being planned. It may be nil, and may return nil.
	Running func() context.Context
	// CheckBytea is called for each text that a literal or a cast of the statement converts to a bytea, and may refuse
	// that text. It may be nil. Any goroutine may call it.
	CheckBytea func(text string) error
}

// parseText parses a text as a value of type t. It calls CheckBytea for a bytea, and for each element of a bytea
// array.
func (e *Env) parseText(codec *Codec, t OID, text string) (Value, error) {
	v, err := codec.ParseText(t, text)
	if err != nil || e.CheckBytea == nil {
		return v, err
	}
	return v, datum.CheckByteaInput(codec, t, text, e.CheckBytea)
}

// mayRead calls Env.MayRead for each relation in list.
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

// Planner plans the parts of one statement. Parameters are numbered, and their types inferred, across all parts. A
// Planner is used once, by one goroutine. Each kind of statement calls these methods:
//
//	SELECT          Select
//	INSERT … VALUES Exprs for each row, then Returning
//	INSERT … SELECT SelectInto, then Returning
//	EXECUTE, LIMIT  Exprs
//
// Call Params after the last part.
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
	// Optional says that a query may omit the column for this target, together with the columns for all later targets.
	Optional bool
	// Default is the value of the keyword DEFAULT in the VALUES of SelectInto. If it is nil, DEFAULT is refused.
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

// PlanText parses and plans one SELECT. It is for tests and tools, and does not limit the size of the text. A session
// parses the text itself, and calls Plan.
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

// Exprs plans scalar expressions that refer to no row, and assigns each one to its target. It refuses the keyword
// DEFAULT (a SetToDefault node), because only the caller knows the defaults.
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

// Params returns the types of all parameters, or 42P18 if a type cannot be inferred. Call it once, after the last part
// has been planned.
func (p *Planner) Params() ([]OID, error) {
	return p.a.params.finish()
}

// Prepared is a planned SELECT. A session keeps it for a prepared statement, and calls Execute with new arguments each
// time. The plan is reused, but its expressions have scratch space, so it supports only one execution at a time.
type Prepared struct {
	fields []Field
	params *params
	env    Env
	root   planNode
	reads  []relation.Relation
	tables []relation.Relation
	spare  spareRun

	readsNothing bool
	hasTail      bool  // the statement calls tail(), or a continuous walle.read()
	readsAnew    *bool // nil until ReadsAnew has walked the plan
}

// HasTable reports whether a relation is among the tables of the statement's snapshot.
func (p *Prepared) HasTable(oid OID) bool {
	return slices.ContainsFunc(p.snapshotTables(), func(r relation.Relation) bool { return r.Desc().OID == oid })
}

// Columns describes the result.
func (p *Prepared) Columns() []Field { return p.fields }

// MayRun returns an error if the session lacks the right to read a relation that the statement names, even if no row
// of that relation is needed. Execute makes this check itself.
func (p *Prepared) MayRun() error { return p.env.mayRead(p.reads) }

// ParamTypes returns the inferred types of $1, $2 …
func (p *Prepared) ParamTypes() []OID { return p.params.types }

// CastsParams reports whether the plan calls a cast function on a parameter. Such a cast may run for each row, whereas
// a literal is converted only once.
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

// Tables returns the relations in the FROM clauses of the parts that have been planned so far.
func (p *Planner) Tables() []relation.Relation { return p.a.tables }

// HasTail reports whether a part that has been planned so far follows a stream. Tables omits such a stream if its name
// is computed.
func (p *Planner) HasTail() bool { return p.a.hasTail }
