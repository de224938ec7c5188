package pgfront

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/pgfront/statement/insert"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
)

// portal is a statement with its arguments, and its result once it runs. Bind makes one, as do DECLARE and each statement
// of a Query.
//
// A function call would do if every statement ran to its end at once. But a client may, for example, execute a SELECT with a
// limit of 100 rows, run other statements, and then ask for the next 100. In between, the portal keeps the open rows, the
// memory that they are charged for, and the role that has to be allowed to read them.
type portal struct {
	name     string
	prepared *prepared
	args     []query.Value
	formats  []int16
	result   *session.Result // nil: not run yet
	ended    bool            // all rows have been sent
	// The portal is being started or described. A FETCH may name the very portal that it runs in.
	entered  bool
	cursor   *cursor // set by DECLARE, or when FETCH first names the portal
	hold     bool    // the cursor was declared WITH HOLD
	held     bool    // the cursor has outlived its transaction
	reused   bool    // it is conversation.insertPortal
	depth    int     // the number of savepoints when the cursor was declared
	made     time.Time
	declared sql.Statement // the DECLARE statement, if one created the portal
	role     rights.OID    // the role that runs the portal
	kept     memory.Charge
	query    memory.TextCharge

	checkAtStart bool // its plan is checked when it pins its streams: see plan_outdated.go

	suspended *session.Call // nil unless Execute has left rows for later
}

// newPortal returns a portal for Bind, which has already closed the unnamed portal.
func (s *conversation) newPortal(name string, p *prepared) *portal {
	if plan, ok := p.plan.(*insert.Plan); !ok || name != "" || !plan.IsPlain() {
		return &portal{name: name, prepared: p}
	}
	s.insertPortal = portal{prepared: p, reused: true}
	return &s.insertPortal
}

// count charges the session for the portal. The parameter message is the size of the message that created the portal.
// The portal's query accounts for its own rows.
func (p *portal) count(s *conversation, message int) (err error) {
	// The unnamed portal is only counted against the role's quota. The next Bind replaces it, and its message has
	// already waited for memory.
	if p.name == "" && p.declared == nil {
		return p.kept.Count(s.Account(), int64(message))
	}
	if err := p.kept.Keep(s.Account(), int64(message)+sql.OwnFootprint(p.prepared.stmt)+reading.ScanBytes); err != nil {
		return err
	}
	p.query.Release()
	if p.query, err = s.Account().KeepText(p.prepared.stmt.WholeText()); err != nil {
		p.kept.Release()
	}
	return err
}

// close frees what the portal keeps.
func (p *portal) close() {
	p.kept.Release()
	p.query.Release()
	if p.suspended != nil {
		p.suspended.Record()
		p.suspended = nil
	}
	if p.result != nil && p.result.Rows != nil {
		_ = p.result.Rows.Close() // Err has already returned any error of the rows
	}
	if p.reused {
		*p = portal{}
	}
}

// mayGoOn returns an error if the role that started a portal has since lost the right to read its relations. The
// scans cannot be relied on to notice, because the rows may already be in memory.
func (s *conversation) mayGoOn(p *portal) error {
	selected, ok := p.prepared.plan.(*statement.Select)
	if !ok {
		return nil
	}
	now := s.Access().Current
	defer func() { s.Access().Current = now }()
	s.Access().Current = p.role
	return selected.Prepared.MayRun()
}

// follows reports whether the portal's rows come from a tail.
func (p *portal) follows() bool {
	selected, ok := p.prepared.plan.(*statement.Select)
	return ok && selected.Prepared.Follows()
}

// canPause reports whether the portal is a tail whose wait for rows can time out and be resumed later.
func (p *portal) canPause() bool {
	return p.follows() && p.prepared.plan.(*statement.Select).Prepared.Resumable()
}

func errPortalExists(name string) error {
	return &pgerror.Error{Code: pgerrcode.DuplicateCursor, Message: fmt.Sprintf("cursor \"%s\" already exists", name)}
}

// makeCursor wraps the rows of a running portal in a cursor.
func (s *conversation) makeCursor(p *portal, k keeping) {
	p.cursor = &cursor{rows: p.result.Rows, keeps: k, kept: query.KeepRows(s.Env(s.NewResolver(nil), nil))}
	p.result.Rows = p.cursor
}

// portals holds the portals of one session by name. The unnamed portal lasts until the next Bind or Query. A named
// portal lasts until it is closed, or until its transaction ends.
type portals struct {
	unnamed *portal // not in the map, since each prepared INSERT would add it, find it and delete it there
	named   map[string]*portal
}

// get returns the portal with a name, or nil.
func (ps *portals) get(name string) *portal {
	if name == "" {
		return ps.unnamed
	}
	return ps.named[name]
}

// add adds a portal under a name that is free.
func (ps *portals) add(name string, p *portal) {
	if name == "" {
		ps.unnamed = p
	} else {
		ps.named[name] = p
	}
}

func (ps *portals) isEmpty() bool { return ps.unnamed == nil && len(ps.named) == 0 }

func (ps *portals) find(name string) (*portal, error) {
	if p := ps.get(name); p != nil {
		return p, nil
	}
	return nil, &pgerror.Error{Code: pgerrcode.InvalidCursorName, Message: fmt.Sprintf("portal \"%s\" does not exist", name)}
}

// cursor finds the portal that FETCH names. That is either a portal that DECLARE created, or a portal that Bind created
// and that returns rows.
func (ps *portals) cursor(name string) (*portal, error) {
	p := ps.named[name]
	if p == nil || p.result != nil && p.result.Rows == nil {
		return nil, errNoCursor(name)
	}
	return p, nil
}

func errNoCursor(name string) error {
	return &pgerror.Error{Code: pgerrcode.InvalidCursorName, Message: fmt.Sprintf("cursor \"%s\" does not exist", name)}
}

// close closes a portal, if there is one of that name.
func (ps *portals) close(name string) {
	p := ps.get(name)
	if p == nil {
		return
	}
	if name == "" {
		ps.unnamed = nil
	} else {
		delete(ps.named, name)
	}
	p.close()
}

// closeIf closes the named portals for which the given function returns true.
func (ps *portals) closeIf(ends func(*portal) bool) {
	for name, p := range ps.named {
		if ends(p) {
			ps.close(name)
		}
	}
}

func (ps *portals) closeAll() {
	ps.close("")
	ps.closeIf(func(*portal) bool { return true })
}

func closeCursor(_ context.Context, s *conversation, stmt *sql.CloseCursor) error {
	ps := &s.portals
	if stmt.All {
		ps.closeIf(func(p *portal) bool { return p.cursor != nil })
		return nil
	}
	if _, err := ps.cursor(stmt.Name); err != nil {
		return err
	}
	ps.close(stmt.Name)
	return nil
}

// ReadHeld reads the rows that cursors WITH HOLD need after their transaction, which is about to commit. After the
// commit, KeepHeld keeps these cursors.
func (ps *portals) ReadHeld(ctx context.Context) error {
	for _, p := range ps.named {
		if !p.hold || p.held {
			continue
		}
		if err := p.cursor.hold(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (ps *portals) KeepHeld() {
	for _, p := range ps.named {
		p.held = p.hold
	}
}

// EndTransaction closes the portals that do not outlive their transaction.
func (ps *portals) EndTransaction() {
	ps.close("") // the unnamed portal is usually the only one
	if len(ps.named) > 0 {
		ps.closeIf(func(p *portal) bool { return !p.held })
	}
}

// ReleaseSavepoint gives the cursors of savepoint n, and of later ones, to the savepoint before n.
func (ps *portals) ReleaseSavepoint(n int) {
	for _, p := range ps.named {
		p.depth = min(p.depth, n)
	}
}

// RollbackTo closes the cursors that were declared after savepoint n.
func (ps *portals) RollbackTo(n int) {
	ps.closeIf(func(p *portal) bool { return p.cursor != nil && p.depth > n })
}

// Cursors lists the portals that have a name.
func (ps *portals) Cursors() []pgcatalog.Cursor {
	var list []pgcatalog.Cursor
	for name, p := range ps.named {
		c := pgcatalog.Cursor{Name: name, Statement: p.prepared.stmt.Text(), Hold: p.hold, Created: p.made,
			Binary: len(p.formats) == 1 && p.formats[0] == 1, Scroll: p.cursor != nil && p.cursor.keeps != keepsNone}
		if p.declared != nil {
			c.Statement = p.declared.Text()
		}
		list = append(list, c)
	}
	slices.SortFunc(list, func(a, b pgcatalog.Cursor) int { return strings.Compare(a.Name, b.Name) })
	return list
}
