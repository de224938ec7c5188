package session

import (
	"context"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/commit"
	"github.com/walle-log/walle/pgfront/admin"
	"github.com/walle-log/walle/pgfront/keycheck"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/tempfile"
	"github.com/walle-log/walle/replication"
)

// adminSession is a session as package admin sees it.
type adminSession struct{ *Session }

func (s adminSession) Notice(severity string, e *pgerror.Error) { s.out.Notice(severity, e) }
func (s adminSession) User() string                             { return s.user }
func (s adminSession) Service() string                          { return s.settings.Get(settings.Service) }
func (s adminSession) Role() rights.OID                         { return s.access.Role() }
func (s adminSession) SessionUser() rights.OID                  { return s.access.SessionUser }
func (s adminSession) SignedIn() rights.OID                     { return s.access.SignedIn }
func (s adminSession) Sees(d *state.Desc) bool                  { return s.access.Sees(d) }
func (s adminSession) MustOwn(d state.Desc) error               { return s.access.MustOwn(d) }
func (s adminSession) MayCreate() (rights.OID, error)           { return s.access.MayCreate() }
func (s adminSession) RoleDefault(set *sql.Set) (string, error) { return s.settings.RoleDefault(set) }
func (s adminSession) MayResetDefault(name string) error        { return s.settings.MayResetDefault(name) }

func (s adminSession) Snapshot() *state.Snapshot { return s.Catalog() }

func (s adminSession) Draft() *commit.Draft {
	if s.tx.draft == nil {
		return nil
	}
	return s.tx.draft.Draft
}

func (s adminSession) Statements() *catalog.Statements {
	if s.tx.draft == nil {
		return s.node.cfg.Catalog.Statements
	}
	return s.tx.draft.Statements
}

func (s adminSession) Planner() *query.Planner {
	return query.NewPlanner(s.Env(&Resolver{session: s.Session}, nil))
}

func (s adminSession) NewStreamName(stmt sql.Statement, name sql.Name) (string, error) {
	return s.newStreamName(stmt, name)
}

func (s adminSession) FindStream(
	ctx context.Context, stmt sql.Statement, name sql.Name, needs rights.Privileges,
) (state.Desc, error) {
	desc, err := s.streamNamed(ctx, stmt, name, s.finderFor(stmt))
	if err == nil && needs != 0 {
		err = s.access.MayUse(&desc, needs)
	}
	return desc, err
}

// finderFor returns the function that looks up the statement's stream in an up-to-date catalog. If the statement
// changes nothing, the members of an independent stream can answer instead of the catalog.
func (s adminSession) finderFor(stmt sql.Statement) streamFinder {
	c := s.node.cfg.Catalog
	if stmt, ok := stmt.(*sql.CreateConsumer); ok {
		_, exists := c.Snapshot().Consumer(stmt.Consumer)
		if exists && admin.MayRestate(s, stmt) {
			return c.Stream
		}
		if exists && (stmt.IfNotExists || stmt.OrAlter) {
			return c.Names.Stream
		}
	}
	return c.Fresh
}

func (s adminSession) Holds(ctx context.Context, id replication.StreamID) bool {
	c := s.claims.Get(id)
	if c == nil || c.Err() != nil {
		return false
	}
	ctx, cancel := s.node.cfg.Engine.Patience.WithTimeout(ctx, NoWaitTimeout)
	defer cancel()
	// Call the engine's Renew directly, because a shared session may skip a renewal.
	return c.Claim.Claim.Renew(ctx) == nil
}

func (s adminSession) NewRows(table replication.StreamID) [][]byte {
	if g := s.tx.rowsOf(table); g != nil {
		return g.payloads
	}
	return nil
}

func (s adminSession) WillDrop(name state.Ref) {
	for c := range s.claims.All() {
		if c.Desc().Ref() == name {
			c.dropping.Store(true)
		}
	}
}

func (s adminSession) Uninterrupted(ctx context.Context) (context.Context, context.CancelFunc) {
	return s.unlimited.Uninterrupted(ctx)
}

func (s adminSession) NewKeyCheck(ctx context.Context) (*keycheck.Check, func(), error) {
	loan := &memory.Loan{Account: s.account, Purpose: memory.Copy}
	if err := loan.Await(ctx, keycheck.Bytes); err != nil {
		return nil, nil, err
	}
	spool := tempfile.NewSpool(s.temp, s.settings.TempFileLimit())
	return keycheck.New(spool), func() {
		_ = spool.Close() // nothing depends on its content any more
		loan.Repay()
	}, nil
}
