package session

import (
	"cmp"
	"context"
	"fmt"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// Schemas that clients know.
const (
	SchemaPublic = "public"
	SchemaWalle  = "walle"
)

// StreamName returns the stream name that n refers to. It returns an error if n's database or schema cannot contain
// streams.
func (s *Session) StreamName(stmt sql.Statement, n sql.Name) (string, error) {
	if n.Database != "" && n.Database != s.node.cfg.Database && n.Database != s.database {
		return "", &pgerror.Error{Code: pgerrcode.FeatureNotSupported, Position: stmt.Position(n.Location),
			Message: fmt.Sprintf("cross-database references are not implemented: \"%s.%s.%s\"", n.Database, n.Schema, n.Name)}
	}
	switch n.Schema {
	case "", SchemaPublic:
		return n.Name, s.view.checkOnPath(stmt, n)
	case SchemaWalle, "pg_catalog", "information_schema":
		return "", &pgerror.Error{Code: pgerrcode.WrongObjectType, Position: stmt.Position(n.Location),
			Message: fmt.Sprintf("\"%s.%s\" is not a stream", n.Schema, n.Name), Hint: "Streams are in schema public."}
	}
	return "", &pgerror.Error{Code: pgerrcode.InvalidSchemaName, Position: stmt.Position(n.Location), Message: fmt.Sprintf("schema \"%s\" does not exist", n.Schema)}
}

// newStreamName is StreamName for a stream that the statement creates.
func (s *Session) newStreamName(stmt sql.Statement, n sql.Name) (string, error) {
	if err := s.view.checkCreatesOnPath(stmt, n); err != nil {
		return "", err
	}
	n.Schema = cmp.Or(n.Schema, SchemaPublic)
	return s.StreamName(stmt, n)
}

// ErrNoRelation returns PostgreSQL's "relation does not exist" error.
func ErrNoRelation(stmt sql.Statement, n sql.Name) *pgerror.Error {
	full := n.Name
	if n.Schema != "" {
		full = n.Schema + "." + n.Name
	}
	return &pgerror.Error{Code: pgerrcode.UndefinedTable, Message: fmt.Sprintf("relation \"%s\" does not exist", full), Position: stmt.Position(n.Location)}
}

// Stream finds the stream that a statement names, and checks that the session has the given privileges.
func (s *Session) Stream(ctx context.Context, stmt sql.Statement, n sql.Name, needs rights.Privileges) (state.Desc, error) {
	desc, err := s.streamNamed(ctx, stmt, n, s.node.cfg.Catalog.Stream)
	if t, _ := s.tx.draft.changes().Table(desc.ID); err == nil && (IsNew(&desc) || t.LosesName()) {
		return state.Desc{}, errUncommitted(stmt.Tag(), desc.Name)
	}
	if err == nil {
		err = s.access.MayUse(&desc, needs)
	}
	return desc, err
}

// streamFinder is one of the catalog's look-ups, which differ in how fresh they are.
type streamFinder func(ctx context.Context, name string) (state.Desc, bool, error)

// streamNamed finds a stream that the session is allowed to see. For a hidden stream it always asks the catalog once.
// The answer then takes as long as for a stream that does not exist, and it reflects a privilege that was just
// granted.
func (s *Session) streamNamed(ctx context.Context, stmt sql.Statement, n sql.Name, find streamFinder) (state.Desc, error) {
	name, err := s.StreamName(stmt, n)
	if err != nil {
		return state.Desc{}, err
	}
	bounded, cancel := context.WithTimeout(ctx, s.node.cfg.Engine.Patience.For(LookupTimeout))
	defer cancel()
	known, exists := s.Catalog().Stream(name)
	hidden := exists && !s.access.Sees(&known)
	if hidden {
		find = s.node.cfg.Catalog.Fresh
	}
	desc, ok, err := find(bounded, name)
	if s.tx.draft.changes() != nil {
		desc, ok = s.Catalog().Stream(name)
	}
	switch {
	case err != nil && ctx.Err() == nil && !hidden && known.Independent == state.On && s.node.caughtUp():
		return desc, failure.ErrNeedsCatalog(stmt.Tag(), name)
	case err != nil:
		return desc, failure.ErrDoubt(name, failure.Ended(bounded, err))
	case !s.access.MayFind(&desc, ok):
		return state.Desc{}, ErrNoRelation(stmt, n)
	}
	return desc, nil
}

func errUncommitted(what, table string) error {
	return pgerror.Newf(pgerrcode.ActiveSQLTransaction, "%s cannot use table \"%s\" in the transaction that has named it", what, table).
		WithHint("COMMIT the transaction first.")
}
