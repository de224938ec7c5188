package insert

import (
	"cmp"
	"context"
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// Plan is the plan of an INSERT. If all values are plain parameters, the rows come from p.direct. For any other VALUES
// list they come from p.values, and for INSERT … SELECT they come from p.query.
type Plan struct {
	session *session.Session
	stmt    *sql.Insert
	desc    state.Desc
	types   []query.OID
	given   *Columns
	kept    keptClaim
	bare    bool // see isBare

	direct   []int        // if every value is a parameter of its column's type: the indices of these parameters
	verbatim bool         // p.direct is $1, $2 … in order, and no column has a type modifier
	values   *query.Exprs // if p.direct is nil, all values of VALUES, row by row
	// Which values are DEFAULT; nil if none is. For INSERT … SELECT, one list applies to every row.
	defaults  []bool
	query     *query.Prepared // the query of INSERT … SELECT
	returning *query.Exprs
	decoder   *rowcodec.Decoder // for RETURNING
	stamped   bool              // RETURNING has the term or appended_at
	dated     bool              // RETURNING has appended_at, and the stream is not shared
	// needsDate means that RETURNING names appended_at explicitly. JDBC sends * to get generated keys, and in a
	// transaction block * returns null for appended_at.
	needsDate bool
	// mixes means that one RETURNING expression combines a value that the append assigns with a subquery or with
	// session state.
	mixes    bool
	wholeRow bool // RETURNING has * or the relation's name, so a new column changes its result

	rowCalls, returningCalls query.CounterCalls   // see counter_calls.go
	rewinds                  bool                 // RETURNING needs rewindCounter
	rowTypes                 []session.Dependency // all streams of the statement, if it uses one as a type

	granted    *rights.Actor // see mayStill
	versions   givenVersions
	repetition repetitionCheck
	sharedInsert

	reads    bool                // some part of the statement reads a stream
	tables   []relation.Relation // the relations that any part of the statement reads
	snapshot relation.Snapshot   // the snapshot of the latest run; nil unless p.reads is set
}

func (p *Plan) Params() []query.OID { return p.types }

func (p *Plan) Columns() []query.Field {
	if p.returning == nil {
		return nil
	}
	return p.returning.Columns()
}

func (p *Plan) Target() *state.Desc { return &p.desc }
func (p *Plan) HasReturning() bool  { return p.returning != nil }

// Stmt returns the statement.
func (p *Plan) Stmt() *sql.Insert { return p.stmt }

// Query returns the SELECT that makes the rows, or nil.
func (p *Plan) Query() *query.Prepared { return p.query }

// IsPipelined reports whether the statement reads nothing, and so need not wait for the appends before it.
func (p *Plan) IsPipelined() bool { return p.query == nil && !p.reads }

// IsPlain reports whether all values are parameters, and there is no RETURNING.
func (p *Plan) IsPlain() bool { return p.direct != nil && p.returning == nil }

// PinsStreams reports whether running the plan detects outdated columns by itself.
func (p *Plan) PinsStreams() bool { return p.reads || p.wholeRow }

func (p *Plan) GivesData() bool {
	isData := func(t query.Target) bool { return t.Name == "data" && t.Type == datum.ByteaOID }
	return !p.desc.Schema.IsTable() && slices.ContainsFunc(p.given.targets, isData)
}

func NewPlan(s *session.Session, stmt *sql.Insert, types []query.OID, r *session.Resolver) (statement.Plan, error) {
	desc, err := r.StreamFor(stmt, stmt.Stream)
	if err != nil {
		return nil, err
	}
	p := &Plan{session: s, stmt: stmt, desc: desc}
	if p.given, err = NewColumns(s, desc, stmt, stmt.Columns); err != nil {
		return nil, err
	}
	if err := p.planConflict(); err != nil {
		return nil, err
	}
	env, known := s.Env(r, types), len(r.Used())
	env.Snapshot = func(context.Context, []relation.Relation, bool) (relation.Snapshot, error) { return p.snapshot, nil }
	env.CheckBytea = statement.ByteaCheck(p)
	planner := query.NewPlanner(env)
	if stmt.Query != nil {
		err = p.planQuery(planner, stmt.Query)
	} else if err = p.planValues(planner); pgerror.HasCode(err, pgerrcode.FeatureNotSupported) && p.isSelectList() {
		planner = query.NewPlanner(env)
		err = p.planQuery(planner, selectOf(stmt.Rows[0]))
	}
	if err != nil {
		return nil, err
	}
	if err := p.checkIdentity(); err != nil {
		return nil, err
	}
	p.rowCalls = planner.TakeCounterCalls()
	if stmt.Returning != nil {
		if err := p.planReturning(planner); err != nil {
			return nil, err
		}
	}
	if p.types, err = planner.Params(); err != nil {
		return nil, err
	}
	if r.HasRowType() {
		p.rowTypes = r.Used()
	}
	p.findDirect()
	p.bare = p.isBare()
	p.versions, p.repetition = planVersions(p), newRepetitionCheck(p)
	p.reads, p.tables = len(r.Used()) > known || planner.HasTail(), planner.Tables()
	return p, nil
}

// planQuery plans the SELECT that makes the rows.
func (p *Plan) planQuery(planner *query.Planner, tree *pg_query.SelectStmt) (err error) {
	if p.query, err = planner.SelectInto(tree, p.given.targets); err == nil {
		p.given.keep(len(p.query.Columns()))
		p.defaults, err = p.given.omitDefaults(tree.GetValuesLists())
	}
	return err
}

// isSelectList reports whether VALUES means the same as a SELECT of its values. Only then may it call a function that
// returns a set, as in VALUES (generate_series(1, 100)).
func (p *Plan) isSelectList() bool { return len(p.stmt.Rows) == 1 && p.defaults == nil }

func selectOf(row []sql.Value) *pg_query.SelectStmt {
	tree := &pg_query.SelectStmt{LimitOption: pg_query.LimitOption_LIMIT_OPTION_DEFAULT, Op: pg_query.SetOperation_SETOP_NONE}
	for _, v := range row {
		tree.TargetList = append(tree.TargetList, pg_query.MakeResTargetNodeWithVal(v.Node, v.Location))
	}
	return tree
}

// planValues plans the rows of VALUES, which all have the same length.
func (p *Plan) planValues(planner *query.Planner) (err error) {
	if err := p.checkWidth(p.stmt.Rows[0]); err != nil {
		return err
	}
	p.given.keep(len(p.stmt.Rows[0]))
	var nodes []*pg_query.Node
	var targets []query.Target
	for _, row := range p.stmt.Rows {
		for i, v := range row {
			if v.Kind == sql.ValueDefault {
				if p.defaults == nil {
					p.defaults = make([]bool, len(p.stmt.Rows)*len(row))
				}
				p.defaults[len(nodes)] = true
				v.Node = statement.NullNode
			}
			nodes, targets = append(nodes, v.Node), append(targets, p.given.targets[i])
		}
	}
	p.values, err = planner.Exprs(nodes, targets)
	return err
}

func (p *Plan) checkWidth(row []sql.Value) error {
	switch width := len(p.given.targets); {
	case len(row) > width:
		return &pgerror.Error{Code: pgerrcode.SyntaxError, Message: "INSERT has more expressions than target columns", Position: p.stmt.Position(row[width].Location)}
	case len(row) < len(p.stmt.Columns):
		return &pgerror.Error{Code: pgerrcode.SyntaxError, Message: "INSERT has more target columns than expressions", Position: p.stmt.Position(p.stmt.Columns[len(row)].Location)}
	case len(row) == 0 && p.desc.Schema == nil: // DEFAULT VALUES
		return rowcodec.NullError(p.desc.Name, "data")
	}
	return nil
}

// findDirect checks whether every value is a parameter that needs no conversion. In that case there is nothing to
// evaluate.
func (p *Plan) findDirect() {
	verbatim := true
	for _, row := range p.stmt.Rows {
		for i, v := range row {
			if v.Kind != sql.ValueParam || p.values == nil || !p.values.IsParam(len(p.direct)) {
				p.direct = nil
				return
			}
			verbatim = verbatim && v.Param-1 == len(p.direct) && p.given.targets[i].Typmod < 0
			p.direct = append(p.direct, v.Param-1)
		}
	}
	p.verbatim = verbatim
}

// MayRun returns an error unless the session may append to the stream, and may read the relations from which the rows
// are computed.
func (p *Plan) MayRun() error {
	err := p.session.Access().MayRun(&p.desc, rights.Insert, &p.granted)
	if err == nil && p.query != nil {
		err = p.query.MayRun()
	}
	if err == nil && p.values != nil && p.direct == nil {
		err = p.values.MayRun()
	}
	return err
}

// Run buffers the rows in the transaction's group.
func (p *Plan) Run(ctx context.Context, args []query.Value) (*session.Result, error) {
	s := p.session
	if err := p.MayRun(); err != nil {
		return nil, err
	}
	if p.rowTypes != nil {
		if err := s.ConfirmRowTypes(ctx, &p.desc, p.rowTypes); err != nil {
			return nil, err
		}
	} else if p.wholeRow && s.Tx().Group().Empty() { // this is needed only once for each transaction
		if err := s.Protocol().CheckUnpinned(); err != nil {
			return nil, err
		}
	}
	if err := s.CloseExplained(ctx, p.stmt, p.desc.Name); err != nil {
		return nil, err
	}
	if err := s.DropSkipped(ctx, &p.desc); err != nil {
		return nil, err
	}
	if p.desc.Shared && p.onConflict != sequencer.Fail && s.Tx().AppendsElsewhere(&p.desc) {
		return p.runSkipped(ctx, args)
	}
	if err := p.openGroup(ctx); err != nil {
		return nil, err
	}
	if p.bare && !args[0].IsNull() {
		s.Counters().NoteAppend(&p.desc)
		return p.addBare(args[0])
	}
	in, err := p.insertInto(ctx, s.Tx().GroupOf(p.desc.ID), args)
	if err != nil {
		return nil, err
	}
	if err := s.Tx().CheckCopies(); err != nil {
		return nil, err
	}
	s.Counters().NoteAppend(&p.desc) // note the append only now, because the rows may call lastval()
	if p.desc.Shared {
		return in.sharedResult(ctx, args)
	}
	return in.result(ctx, args)
}

// JudgeRefusal calls session.Resolver.JudgeRefusal for an error about a row or a parameter of the statement.
func (p *Plan) JudgeRefusal(err error) error {
	return p.session.NewResolver(nil).JudgeRefusal(&p.desc, err)
}

// insertInto adds the statement's rows to a group. It adds either all of them or none.
func (p *Plan) insertInto(ctx context.Context, g *session.Group, args []query.Value) (*insertion, error) {
	if err := p.given.StillMeant(p.session); err != nil {
		return nil, err
	}
	in := new(insertion)
	if _, err := statement.RepeatOvertaken(p.session, p.query, func() (int64, error) { return 0, p.addRows(ctx, in, g, args) }); err != nil {
		return nil, p.JudgeRefusal(err)
	}
	return in, nil
}

// addRows is one attempt of insertInto.
func (p *Plan) addRows(ctx context.Context, in *insertion, g *session.Group, args []query.Value) (err error) {
	s := p.session
	if p.reads {
		if p.snapshot, err = s.PinStreams(ctx, p.tables, p.query != nil && p.query.ReadsAnew()); err != nil {
			return err
		}
	}
	*in = insertion{plan: p, group: g, start: g.Len()}
	switch {
	case p.query != nil:
		err = in.addQuery(ctx, args)
	case p.rowCalls.Reads || p.rowCalls.Moves:
		err = in.addValuesInOrder(ctx, args)
	default:
		err = in.addValues(ctx, args)
	}
	if err == nil {
		err = p.checkReturnedCalls(g.Len() - in.start)
	}
	if err == nil && in.trimmedTo > 0 {
		s.Pipeline().NoteDiverged(p.desc.ID)
		err = errNotCompared(p.desc.Name, in.trimmedTo)
	}
	if err != nil {
		g.Cut(in.start)
	}
	return err
}

// openGroup prepares the transaction's group for the plan's stream.
func (p *Plan) openGroup(ctx context.Context) error {
	if p.desc.Shared {
		return p.openShared()
	}
	if err := p.session.CheckUndated(p.reads); err != nil {
		return err
	}
	if p.needsDate && p.session.Tx().Block() {
		return errDateInBlock(p.desc.Name)
	}
	if c := p.kept.current(); c != nil {
		return p.session.Tx().Group().Open(c)
	}
	c, err := p.session.Claims().ForAppend(ctx, p.desc, p.given.id >= 0)
	if err != nil {
		return err
	}
	p.kept = keptClaim{c, c.Desc()}
	return p.session.Tx().Group().Open(c)
}

// insertion is one run of a Plan.
type insertion struct {
	plan  *Plan
	group *session.Group
	start int // how many rows the group had before the statement
	rows  int // how many rows the statement has produced, including skipped ones
	// trimmedTo is the stream's first entry, and is set if a row has an entry_id below it. Such a row cannot be
	// compared, so the statement fails. The error is delayed, because a later row that differs from its entry gives
	// the client a more useful error.
	trimmedTo replication.EntryID
}

// addValues adds the rows of VALUES.
func (in *insertion) addValues(ctx context.Context, args []query.Value) error {
	p := in.plan
	values, err := p.evalValues(ctx, args)
	if err == nil {
		err = p.drawForValues(ctx)
	}
	width := len(p.given.targets)
	for n := 0; n < len(p.stmt.Rows) && err == nil; n++ {
		err = in.add(ctx, values[n*width:][:width], p.defaultsOf(n))
	}
	return err
}

// defaultsOf returns which values of the statement's row n are DEFAULT. It returns nil if no row has a DEFAULT.
func (p *Plan) defaultsOf(n int) []bool {
	if p.defaults == nil || p.query != nil {
		return p.defaults
	}
	width := len(p.given.targets)
	return p.defaults[n*width:][:width]
}

// evalValues returns all values of VALUES, row by row.
func (p *Plan) evalValues(ctx context.Context, args []query.Value) (values []query.Value, err error) {
	if p.direct == nil {
		return p.values.Eval(ctx, args, nil)
	}
	if p.verbatim {
		return args, nil
	}
	values = make([]query.Value, len(p.direct))
	targets, size := p.given.targets, 0
	for i, n := range p.direct {
		values[i] = args[n]
		if t := &targets[i%len(targets)]; t.Typmod >= 0 {
			values[i], err = p.session.Codec().Fit(args[n], t.Type, t.Typmod, false)
			size += len(values[i].Str()) // char(n) is padded, so values can outgrow their parameters
			if err = cmp.Or(err, datum.CheckLength(size)); err != nil {
				return nil, err
			}
		}
	}
	return values, nil
}

// addQuery adds the rows of a SELECT.
func (in *insertion) addQuery(ctx context.Context, args []query.Value) error {
	rows, err := in.plan.query.Execute(ctx, args)
	if err != nil {
		return err
	}
	defer rows.Close()
	var steps turn.Counter
	var waiting UnnumberedRows
	p := in.plan
	add := func(_ int, row []query.Value) error { return in.add(ctx, row, p.defaults) }
	numbered := p.given.generates(p.given.counter, p.defaults)
	flush := func() error { return waiting.Flush(ctx, p.session, p.given, add) }
	if numbered {
		p.putOffDrawOfQuery(flush)
		defer p.session.Counters().EndPutOff()
	}
	for rows.Next(ctx) {
		steps.Tick(ctx)
		row := rows.Row()
		if in.plan.desc.Schema == nil { // the entry is the value itself
			row = datum.CloneRow(row)
		}
		if !numbered {
			err = add(0, row)
		} else if waiting.Add(row) {
			err = flush()
		}
		if err != nil {
			return err
		}
	}
	if err := rows.Err(); err != nil {
		return err
	}
	return flush()
}

// add adds one row to the group. It skips the row if its entry already exists and ON CONFLICT allows that.
func (in *insertion) add(ctx context.Context, row []query.Value, defaults []bool) error {
	p := in.plan
	data, err := p.given.Encode(ctx, p.session.Codec(), row, defaults)
	if err != nil {
		return err
	}
	if err := cmp.Or(p.versions.checkRow(&p.desc, in.rows, row), p.repetition.checkRow(row, defaults)); err != nil {
		return err
	}
	in.rows++
	if id := p.given.id; id >= 0 && (defaults == nil || !defaults[id]) {
		if row[id].IsNull() {
			return rowcodec.NullError(p.desc.Name, "entry_id")
		}
		taken, err := in.place(ctx, row[id].Int(), data, defaults)
		if taken || err != nil {
			return err
		}
		in.group.Promise()
	}
	if err := p.session.AddRow(in.group, data); err != nil {
		return err
	}
	in.group.NoteGenerated(p.given.Identifier(defaults))
	return nil
}

// place checks that the next row can get the entry_id that it asks for. With ON CONFLICT DO NOTHING, a row that is
// already in the stream is skipped, and the result taken is true.
func (in *insertion) place(ctx context.Context, id int64, data []byte, defaults []bool) (taken bool, err error) {
	g, p := in.group, in.plan
	if id >= int64(g.Next()) {
		if err := p.session.Pipeline().MayGiveID(g); err != nil || id == int64(g.Next()) {
			return false, err
		}
	}
	if g.Empty() { // appends in flight may still fail, which would change the next id
		if err := p.session.Out().AwaitAppends(ctx); err != nil {
			return false, err
		}
		g.Renumber()
		if id == int64(g.First()) {
			return false, p.session.Pipeline().MayGiveID(g)
		}
	}
	if p.stmt.OnConflictDoNothing && id >= 1 && id < int64(g.Next()) {
		return true, in.repeats(ctx, replication.EntryID(id), data, p.given.fields(defaults))
	}
	return false, p.session.WrongID(ctx, g, id)
}
