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

// Operators ask the relations of schema walle what is wrong, and take no rows for good news. So these relations use a
// fresh catalog. If the node cannot get one, each answers only as far as that does not mislead.

// freshness says which catalog is good enough for a relation if there is no fresh one. The client is warned of it.
type freshness int

const (
	// onlyFresh is for relations whose emptiness tells an operator to go on.
	onlyFresh freshness = iota
	// anyRead accepts whatever the node has read. The relation must show by itself that nodes do not answer.
	anyRead
)

// overview returns the catalog for a relation of schema walle. With names, it need be fresh only for those.
func (s systemSession) overview(ctx context.Context, enough freshness, names ...state.Ref) (*state.Snapshot, error) {
	known := s.node.cfg.Catalog.Snapshot()
	usable := enough == anyRead && known.Version() > 0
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
		s.out.Notice("WARNING", errOldOverview)
		return s.node.cfg.Catalog.Snapshot(), nil
	}
	return nil, failure.ErrNoOverview
}

// confirmWithin asks the catalog about a name that is hidden from the session, as it does about one that nothing has.
func (s systemSession) confirmWithin(ctx context.Context, timeout time.Duration, names []state.Ref) (*state.Snapshot, error) {
	hidden := func(name state.Ref) bool {
		d, ok := s.node.cfg.Catalog.Snapshot().Find(name)
		return ok && !s.Sees(&d)
	}
	if len(names) == 0 || slices.ContainsFunc(names, hidden) {
		return s.node.RefreshWithin(ctx, timeout)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return s.node.cfg.Catalog.Names.Confirm(ctx, names...)
}

func (n *Node) RefreshWithin(ctx context.Context, timeout time.Duration) (*state.Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.Engine.Patience.For(timeout))
	defer cancel()
	return n.cfg.Catalog.Refresh(ctx)
}

var errOldOverview = &pgerror.Error{Code: pgerrcode.Warning, Message: "the list of streams and nodes may be out of date",
	Detail: failure.ErrOldList.Detail + " Recent streams, entries and writers may be missing.", Hint: failure.HintLocal}

// systemSession is a session as package system sees it.
type systemSession struct{ *Session }

func (s systemSession) Actor() (*rights.Actor, error) { return s.access.Actor() }
func (s systemSession) Sees(d *state.Desc) bool       { return s.access.Sees(d) }
func (s systemSession) MaySelect(d *state.Desc) bool  { return s.access.MayUse(d, rights.Select) == nil }
func (s systemSession) MayConsume(d *state.Desc) bool { return s.access.MayClaim(d) == nil }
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

func (s systemSession) KnownCatalog(ctx context.Context, names ...state.Ref) (*state.Snapshot, error) {
	return s.overview(ctx, anyRead, names...)
}

func (s systemSession) Consistency() engine.Consistency { return s.reads.Consistency() }
