package pgfront

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/query/pgerror"
)

// A node's copy of the catalog may lag behind. This file decides when a plan needs a fresh one.

// mayBeOfColumns reports whether outdated names or types of columns can have caused an error of planning.
func mayBeOfColumns(err error) bool {
	told, ok := errors.AsType[*pgerror.Error](err)
	return ok && pgerrcode.IsSyntaxErrororAccessRuleViolation(told.Code) && told.Code != pgerrcode.InsufficientPrivilege
}

// newerCatalog returns a fresh catalog if a statement was planned with an old one, and that may be why it failed, or it
// needs fresh columns or names. Otherwise, or if this node finds no newer one, it returns nil.
//
// doubt takes the place of a failure that may be due to a change which this node cannot rule out. Programs take "column does
// not exist" for a fault of their own, and would not try again.
func (r *resolver) newerCatalog(failed error) (fresh *state.Snapshot, doubt error) {
	suspect := mayBeOfColumns(failed) && !r.session.settings.ReadsLocal() && len(r.used) > 0
	timeout := listTimeout
	switch {
	case r.refreshed:
		return nil, nil
	case r.needsFreshColumns():
		timeout = lookupTimeout
	case !suspect && !r.wantsFreshNames():
		return nil, nil
	}
	var unconfirmed error
	if failed == nil {
		_, _ = r.confirm(timeout, r.used) // the execution asks again
	} else {
		unconfirmed = r.confirmFailed(timeout)
	}
	now := r.session.knownCatalog()
	if suspect && unconfirmed != nil {
		return nil, errDoubtfulColumns(failed)
	}
	if now.Edition() != r.snapshot.Edition() {
		return now, nil
	}
	return nil, nil
}

// confirmFailed is confirm for a statement that could not be planned. It asks the catalog first, because the statement may have
// more names than the planner has come to.
func (r *resolver) confirmFailed(timeout time.Duration) error {
	_, err := r.session.node.refreshWithin(r.session.life.running(), timeout)
	if _, independent := r.snapshot.Witnesses(refsOf(r.used)...); err != nil && independent {
		_, err = r.confirm(timeout, r.used)
	}
	return err
}

func refsOf(deps []dependency) (names []state.Ref) {
	for _, d := range deps {
		if d.consumer != "" {
			names = append(names, state.Ref{Name: d.consumer, Consumer: true})
		} else {
			names = append(names, state.Ref{Name: d.name})
		}
	}
	return names
}

// confirm returns a catalog that is fresh for some streams. If it gets none in time, it returns what this node knows, and
// an error.
func (r *resolver) confirm(timeout time.Duration, deps []dependency) (*state.Snapshot, error) {
	ctx, cancel := context.WithTimeout(r.session.life.running(), r.session.node.cfg.Engine.Patience.For(timeout))
	defer cancel()
	_, err := r.session.node.cfg.Catalog.Names.Confirm(ctx, refsOf(deps)...)
	return r.session.knownCatalog(), ended(ctx, err)
}

// wantsFreshNames reports whether a plan should know all renames. A tail continues from an id that its client got
// elsewhere, such as from CLAIM CONSUMER on another node. In the name's previous stream it would find other entries.
func (r *resolver) wantsFreshNames() bool { return r.follows && !r.session.settings.ReadsLocal() }

// needsFreshColumns reports whether a plan must know all changes of columns that were acknowledged on any node.
func (r *resolver) needsFreshColumns() bool {
	return r.readsColumns && r.session.settings.Get("read_consistency") == "linearizable"
}

// outdates reports whether one of some names now means another stream, or other columns or indexes.
func (r *resolver) outdates(deps []dependency) bool {
	return slices.ContainsFunc(deps, func(d dependency) bool {
		if d.consumer != "" {
			if c, ok := r.now().Consumer(d.consumer); !ok || c.Consumer.Stream != d.id {
				return true
			}
		}
		now, ok := r.find(d.name)
		if !ok {
			return !d.mayLack
		}
		return now.ID != d.id || !now.Schema.Equal(d.schema) || isRedated(d.schema, now.Schema) || d.consumer == "" && now.Indexes.Sum() != d.indexes
	})
}

// isRedated reports whether equal columns differ in their dates, which those of a draft get only at its commit.
func isRedated(planned, now *state.Schema) bool {
	return planned != now && planned.ChangedAt() != now.ChangedAt()
}

// Doubt lets regclass and to_regclass fail for a name that this node could not look up.
func (r *resolver) Doubt() error {
	if r.doubt == nil {
		return nil
	}
	return r.doubt
}

// caughtUp reports whether this node knows what the names mean.
func (n *sharedNode) caughtUp() bool {
	select {
	case <-n.cfg.Catalog.CaughtUp():
		return true
	default:
		return false
	}
}

// lookupTimeout limits a question to the catalog without which a statement cannot go on.
const lookupTimeout = reading.LookupTimeout

// freshCatalog is the catalog with all that happened before the call.
func (n *sharedNode) freshCatalog(ctx context.Context) (*state.Snapshot, error) {
	fresh, err := n.refreshWithin(ctx, lookupTimeout)
	return fresh, ended(ctx, err)
}

// listTimeout is how long a list of streams waits for others that do not answer:
// after that it shows what this node knows.
const listTimeout = time.Second

// refreshList prepares for a list of streams, which should have all that was changed on any node before the call. If
// this node cannot find that out, the client is warned.
func (r *resolver) refreshList() {
	if r.snapshot == nil || r.refreshed || r.listed {
		return
	}
	r.listed = true
	s := r.session
	if !s.settings.ReadsLocal() {
		ctx := s.life.running()
		if _, err := s.node.refreshWithin(ctx, listTimeout); err != nil && ctx.Err() == nil {
			s.out.notice("WARNING", errOldList)
		}
	}
	r.snapshot = s.knownCatalog()
}

func (s *session) targetsOf(deps []dependency) (targets []engine.Target) {
	for _, d := range deps {
		if stream, ok := s.node.cfg.Catalog.Snapshot().StreamByID(d.id); ok {
			targets = append(targets, engine.Target{Stream: stream.ID, Config: stream.Config})
		}
	}
	return targets
}
