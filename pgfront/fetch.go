package pgfront

import (
	"context"
	"time"

	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// declarePlan is DECLARE. Its parameters are those of the query.
type declarePlan struct {
	conv  *conversation
	stmt  *sql.DeclareCursor
	query *prepared
}

func planDeclare(s *conversation, stmt *sql.DeclareCursor, types []query.OID, r *session.Resolver) (statement.Plan, error) {
	inner := &prepared{stmt: stmt.Query, kind: s.kinds.kindOf(stmt.Query)}
	var err error
	if inner.plan, err = inner.kind.plan(s, stmt.Query, types, r); err != nil {
		return nil, err
	}
	return &declarePlan{s, stmt, inner}, nil
}

func (d *declarePlan) Params() []query.OID    { return d.query.params() }
func (d *declarePlan) Columns() []query.Field { return nil }

// Run starts the cursor's query, whose rows then wait for FETCH.
func (d *declarePlan) Run(ctx context.Context, args []query.Value) (*session.Result, error) {
	s, stmt := d.conv, d.stmt
	if !stmt.Hold {
		if err := s.Tx().MustBeBlock("DECLARE CURSOR"); err != nil {
			return nil, err
		}
	}
	if s.portals.get(stmt.Name) != nil {
		return nil, errPortalExists(stmt.Name)
	}
	p := &portal{prepared: d.query, args: args, depth: s.Tx().Depth(), hold: stmt.Hold,
		made: s.Tx().StatementAt(), declared: stmt}
	if stmt.Hold && p.follows() {
		return nil, pgerror.Unsupported("DECLARE CURSOR … WITH HOLD of a tail, which has no end,")
	}
	if stmt.Binary {
		p.formats = []int16{datum.BinaryFormat}
	}
	if err := openCursor(ctx, s, p, stmt); err != nil {
		p.close()
		return nil, sql.Located(stmt.Query, err)
	}
	s.portals.add(stmt.Name, p)
	return &session.Result{Tag: stmt.Tag()}, nil
}

func openCursor(ctx context.Context, s *conversation, p *portal, stmt *sql.DeclareCursor) error {
	if err := p.count(s, int(datum.RowSize(p.args))); err != nil {
		return err
	}
	if err := s.run(ctx, p); err != nil {
		return err
	}
	s.makeCursor(p, keepsSome)
	switch {
	case stmt.Scroll:
		p.cursor.keeps = keepsAll
	case stmt.NoScroll, p.follows():
		p.cursor.keeps = keepsNone
	}
	if stmt.Hold && !s.Tx().Block() {
		p.held = true
		return p.cursor.hold(ctx)
	}
	return nil
}

// fetchPlan is the plan of FETCH and MOVE. It looks the cursor up on each run, because a prepared FETCH may later
// find a different cursor of the same name.
type fetchPlan struct {
	conv *conversation
	stmt *sql.Fetch
}

func planFetch(s *conversation, stmt *sql.Fetch, _ []query.OID, _ *session.Resolver) (statement.Plan, error) {
	if _, err := s.portals.cursor(stmt.Cursor); err != nil {
		return nil, err
	}
	return &fetchPlan{conv: s, stmt: stmt}, nil
}

func (f *fetchPlan) Params() []query.OID { return nil }

func (f *fetchPlan) Columns() []query.Field {
	p, err := f.conv.portals.cursor(f.stmt.Cursor)
	if err != nil || f.stmt.Move || p.entered {
		return nil
	}
	p.entered = true
	defer func() { p.entered = false }()
	return p.prepared.columns()
}

// formats returns the formats in which a simple Query receives the cursor's rows.
func (f *fetchPlan) formats() []int16 {
	if p, err := f.conv.portals.cursor(f.stmt.Cursor); err == nil {
		return p.formats
	}
	return nil
}

func (f *fetchPlan) Run(ctx context.Context, _ []query.Value) (*session.Result, error) {
	s := f.conv
	p, err := s.portals.cursor(f.stmt.Cursor)
	if err != nil {
		return nil, err
	}
	if p.cursor == nil {
		if err := s.run(ctx, p); err != nil {
			return nil, err
		}
		if p.result == nil || p.result.Rows == nil {
			return nil, errNoCursor(f.stmt.Cursor)
		}
		s.makeCursor(p, keepsNone)
	} else if err := s.mayGoOn(p); err != nil {
		return nil, err
	}
	p.result.Expose()
	if f.stmt.Move && f.stmt.Count == 0 && f.stmt.Direction != sql.FetchAbsolute {
		n := int64(0)
		if p.cursor.onRow() {
			n = 1
		}
		return &session.Result{Tag: session.CountedTag(f.stmt.Tag(), n)}, nil
	}
	rows, err := p.cursor.seek(ctx, f.stmt.Direction, f.stmt.Count)
	if err != nil {
		return nil, err
	}
	if timeout := s.Settings().Timeouts.Fetch; timeout > 0 && p.canPause() {
		rows.until = time.Now().Add(timeout)
	}
	if !f.stmt.Move {
		return &session.Result{Rows: rows, Tag: f.stmt.Tag(), Counted: true}, nil
	}
	for rows.Next(ctx) {
	}
	return &session.Result{Tag: session.CountedTag(f.stmt.Tag(), rows.count)}, rows.Err()
}
