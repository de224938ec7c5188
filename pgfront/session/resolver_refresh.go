package session

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/query/pgerror"
)

// A node's copy of the catalog may lag behind. This file decides when a plan needs a fresh one.

// mayBeOfColumns reports whether outdated names or types of columns can have caused an error of planning.
func mayBeOfColumns(err error) bool {
	told, ok := errors.AsType[*pgerror.Error](err)
	return ok && pgerrcode.IsSyntaxErrororAccessRuleViolation(told.Code) && told.Code != pgerrcode.InsufficientPrivilege
}

// NewerCatalog returns a fresh catalog if a statement was planned with an old one, and that may be why it failed, or it
// needs fresh columns or names. Otherwise, or if this node finds no newer one, it returns nil.
//
// doubt takes the place of a failure that may be due to a change which this node cannot rule out. Programs take "column does
// not exist" for a fault of their own, and would not try again.
func (r *Resolver) NewerCatalog(failed error) (fresh *state.Snapshot, doubt error) {
	suspect := mayBeOfColumns(failed) && !r.session.settings.ReadsLocal() && len(r.used) > 0
	timeout := ListTimeout
	switch {
	case r.refreshed:
		return nil, nil
	case r.NeedsFreshColumns():
		timeout = LookupTimeout
	case !suspect && !r.WantsFreshNames():
		return nil, nil
	}
	var unconfirmed error
	if failed == nil {
		_, _ = r.Confirm(timeout, r.used) // the execution asks again
	} else {
		unconfirmed = r.confirmFailed(timeout)
	}
	now := r.session.Catalog()
	if suspect && unconfirmed != nil {
		return nil, failure.ErrDoubtfulColumns(failed)
	}
	if now.Edition() != r.snapshot.Edition() {
		return now, nil
	}
	return nil, nil
}

// confirmFailed is confirm for a statement that could not be planned. It asks the catalog first, because the statement may have
// more names than the planner has come to.
func (r *Resolver) confirmFailed(timeout time.Duration) error {
	_, err := r.session.node.RefreshWithin(r.session.life.Running(), timeout)
	if _, independent := r.snapshot.Witnesses(refsOf(r.used)...); err != nil && independent {
		_, err = r.Confirm(timeout, r.used)
	}
	return err
}

func refsOf(deps []Dependency) (names []state.Ref) {
	for _, d := range deps {
		if d.consumer != "" {
			names = append(names, state.Ref{Name: d.consumer, Consumer: true})
		} else {
			names = append(names, state.Ref{Name: d.Name})
		}
	}
	return names
}

// Confirm returns a catalog that is fresh for some streams. If it gets none in time, it returns what this node knows, and
// an error.
func (r *Resolver) Confirm(timeout time.Duration, deps []Dependency) (*state.Snapshot, error) {
	ctx, cancel := context.WithTimeout(r.session.life.Running(), r.session.node.cfg.Engine.Patience.For(timeout))
	defer cancel()
	_, err := r.session.node.cfg.Catalog.Names.Confirm(ctx, refsOf(deps)...)
	return r.session.Catalog(), failure.Ended(ctx, err)
}

// WantsFreshNames reports whether a plan should know all renames. A tail continues from an id that its client got
// elsewhere, such as from CLAIM CONSUMER on another node. In the name's previous stream it would find other entries.
func (r *Resolver) WantsFreshNames() bool { return r.follows && !r.session.settings.ReadsLocal() }

// NeedsFreshColumns reports whether a plan must know all changes of columns that were acknowledged on any node.
func (r *Resolver) NeedsFreshColumns() bool {
	return r.readsColumns && r.session.settings.ReadConsistency() == "linearizable"
}

// Outdates reports whether one of some names now means another stream, or other columns or indexes.
func (r *Resolver) Outdates(deps []Dependency) bool {
	return slices.ContainsFunc(deps, func(d Dependency) bool {
		if d.consumer != "" {
			if c, ok := r.Now().Consumer(d.consumer); !ok || c.Consumer.Stream != d.ID {
				return true
			}
		}
		now, ok := r.find(d.Name)
		if !ok {
			return !d.mayLack
		}
		return now.ID != d.ID || !now.Schema.Equal(d.schema) || isRedated(d.schema, now.Schema) || d.consumer == "" && now.Indexes.Sum() != d.indexes
	})
}

// isRedated reports whether equal columns differ in their dates, which those of a draft get only at its commit.
func isRedated(planned, now *state.Schema) bool {
	return planned != now && planned.ChangedAt() != now.ChangedAt()
}

// Doubt lets regclass and to_regclass fail for a name that this node could not look up.
func (r *Resolver) Doubt() error {
	if r.doubt == nil {
		return nil
	}
	return r.doubt
}

// caughtUp reports whether this node knows what the names mean.
func (n *Node) caughtUp() bool {
	select {
	case <-n.cfg.Catalog.CaughtUp():
		return true
	default:
		return false
	}
}

// LookupTimeout limits a question to the catalog without which a statement cannot go on.
const LookupTimeout = reading.LookupTimeout

// freshCatalog is the catalog with all that happened before the call.
func (n *Node) freshCatalog(ctx context.Context) (*state.Snapshot, error) {
	fresh, err := n.RefreshWithin(ctx, LookupTimeout)
	return fresh, failure.Ended(ctx, err)
}

// ListTimeout is how long a list of streams waits for others that do not answer:
// after that it shows what this node knows.
const ListTimeout = time.Second

// refreshList prepares for a list of streams, which should have all that was changed on any node before the call. If
// this node cannot find that out, the client is warned.
func (r *Resolver) refreshList() {
	if r.snapshot == nil || r.refreshed || r.listed {
		return
	}
	r.listed = true
	s := r.session
	if !s.settings.ReadsLocal() {
		ctx := s.life.Running()
		if _, err := s.node.RefreshWithin(ctx, ListTimeout); err != nil && ctx.Err() == nil {
			s.out.Notice("WARNING", failure.ErrOldList)
		}
	}
	r.snapshot = s.Catalog()
}

func (s *Session) TargetsOf(deps []Dependency) (targets []engine.Target) {
	for _, d := range deps {
		if stream, ok := s.node.cfg.Catalog.Snapshot().StreamByID(d.ID); ok {
			targets = append(targets, engine.Target{Stream: stream.ID, Config: stream.Config})
		}
	}
	return targets
}
