package session

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/query/pgerror"
)

// Operators query schema walle for problems, and read an empty result as good news. Programs query it, and
// pg_catalog, to learn whether a table exists. A stale answer would mislead both, so these relations use a fresh
// catalog. If the node cannot get one, the relation's freshness decides whether it answers anyway.

// freshness says when a relation may use a catalog that this node could not confirm. The client gets a warning in that
// case.
type freshness int

const (
	// onlyFresh is for relations that are of no use unless they are complete.
	onlyFresh freshness = iota
	// freshByDefault accepts an unconfirmed catalog only if the session's read_consistency accepts lag.
	freshByDefault
	// anyRead accepts whatever catalog the node has read. The relation's own rows must then show which nodes do not
	// answer.
	anyRead
)

// overview returns the catalog for a system relation. If names are given, the catalog has to be fresh only for those
// names.
func (s systemSession) overview(ctx context.Context, enough freshness, names ...state.Ref) (*state.Snapshot, error) {
	known := s.node.cfg.Catalog.Snapshot()
	acceptsLag := enough == anyRead || (enough == freshByDefault && s.Consistency() == engine.Recent)
	usable := acceptsLag && known.Version() > 0
	if usable && s.settings.ReadsLocal() {
		return known, nil
	}
	timeout := LookupTimeout
	if usable {
		timeout = ListTimeout
	}
	fresh, err := s.confirmWithin(ctx, timeout, names)
	switch {
	case err == nil || ctx.Err() != nil:
		return fresh, failure.Ended(ctx, err)
	case usable:
		s.out.Notice("WARNING", failure.WarnOldList)
		return s.node.cfg.Catalog.Snapshot(), nil
	case enough == freshByDefault && known.Version() > 0:
		return nil, failure.ErrOldList
	}
	return nil, failure.ErrNoOverview
}

// confirmWithin returns a catalog that is fresh for the given names. For a name that is hidden from the session it
// refreshes the whole catalog, as it would for a name that does not exist.
func (s systemSession) confirmWithin(ctx context.Context, timeout time.Duration, names []state.Ref) (*state.Snapshot, error) {
	hidden := func(name state.Ref) bool {
		d, ok := s.node.cfg.Catalog.Snapshot().Find(name)
		return ok && !s.Sees(&d)
	}
	if len(names) == 0 || slices.ContainsFunc(names, hidden) {
		return s.node.RefreshWithin(ctx, timeout)
	}
	ctx, cancel := context.WithTimeout(ctx, s.node.cfg.Engine.Patience.For(timeout))
	defer cancel()
	return s.node.cfg.Catalog.Names.Confirm(ctx, names...)
}

func (n *Node) RefreshWithin(ctx context.Context, timeout time.Duration) (*state.Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.Engine.Patience.For(timeout))
	defer cancel()
	return n.cfg.Catalog.Refresh(ctx)
}

// systemSession is a session as package system sees it.
type systemSession struct{ *Session }

func (s systemSession) Actor() (*rights.Actor, error) { return s.access.Actor() }
func (s systemSession) Sees(d *state.Desc) bool       { return s.access.Sees(d) }
func (s systemSession) Settings() []settings.Shown    { return s.settings.All() }
func (s systemSession) RelayedTo(cluster string) int  { return s.node.relays.Count(cluster) }

func (s systemSession) MemoryOf(role rights.OID) int64 { return s.node.shares.memoryOf(role) }

func (s systemSession) Warn(warning *pgerror.Error) { s.out.Notice("WARNING", warning) }

func (s systemSession) WarnSilent(node, consequence string) {
	s.out.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "node \"%s\" does not answer: %s", node, consequence))
}

func (s systemSession) FreshCatalog(ctx context.Context) (*state.Snapshot, error) {
	return s.overview(ctx, onlyFresh)
}

func (s systemSession) ConfirmedCatalog(ctx context.Context, names ...state.Ref) (*state.Snapshot, error) {
	return s.overview(ctx, freshByDefault, names...)
}

func (s systemSession) KnownCatalog(ctx context.Context, names ...state.Ref) (*state.Snapshot, error) {
	return s.overview(ctx, anyRead, names...)
}

func (s systemSession) Consistency() engine.Consistency { return s.reads.Consistency() }

func (s systemSession) MaySelect(d *state.Desc) (bool, error) {
	return isPermitted(s.access.MayUse(d, rights.Select))
}

func (s systemSession) MayConsume(d *state.Desc) (bool, error) {
	return isPermitted(s.access.MayReceive(d))
}

// isPermitted turns the result of a privilege check into a bool. It keeps the error if the check could not decide.
func isPermitted(err error) (bool, error) {
	if pgerror.HasCode(err, pgerrcode.InsufficientPrivilege) {
		return false, nil
	}
	return err == nil, err
}
