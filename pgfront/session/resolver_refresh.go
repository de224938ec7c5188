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
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
)

// A node's copy of the catalog may lag behind. This file decides when a plan needs a fresh one.

// mayBeOfColumns reports whether outdated names, types or rules of columns can have caused an error. It returns false
// for conflicts of keys, versions and ids, because the stream's writer has decided those.
func mayBeOfColumns(err error) bool {
	told, ok := errors.AsType[*pgerror.Error](err)
	if !ok {
		return false
	}
	switch told.Code {
	case pgerrcode.NotNullViolation, pgerrcode.CheckViolation:
		return true
	case pgerrcode.InsufficientPrivilege, pgerrcode.InvalidParameterValue:
		return false
	}
	return pgerrcode.IsSyntaxErrororAccessRuleViolation(told.Code) || pgerrcode.IsDataException(told.Code)
}

// JudgeRefusal returns the error for a row that this node has refused because of the column definitions in target. An
// append does not ask other nodes for the definitions, so they may be stale: a column may have been widened, or a
// check dropped. A program would then discard a valid row. So JudgeRefusal returns the refusal only if the stream's
// members or the catalog confirm the definitions.
func (r *Resolver) JudgeRefusal(target *state.Desc, refusal error) error {
	s := r.session
	if !mayBeOfColumns(refusal) || IsNew(target) || s.settings.ReadsLocal() {
		return refusal
	}
	ctx := s.life.Running()
	deps := []Dependency{{Name: s.tx.draft.committedName(target), ID: target.ID}}
	var unconfirmed, verdict error
	if targets := s.TargetsOf(deps); len(targets) == 0 || !s.node.cfg.Engine.Ends.ConfirmDefinitions(ctx, targets...) {
		_, unconfirmed = r.Confirm(LookupTimeout, deps)
	}
	switch now, exists := s.Catalog().Stream(target.Name); {
	case unconfirmed != nil && ctx.Err() != nil:
		return unconfirmed
	case unconfirmed != nil:
		verdict = failure.ErrDoubtfulColumns(refusal)
	case !exists:
		verdict = s.node.errNameLost(target.Name)
	case !now.Schema.Equal(target.Schema):
		verdict = errRowsOutdated(target.Name)
	default:
		return refusal
	}
	// The client is going to send the row again, so the later rows of its pipeline must not overtake it.
	return s.pipeline.ConfirmFor(target, func() error { return verdict })
}

// NewerCatalog returns a newer catalog with which to plan a statement again, or nil. It looks for one if a stale
// catalog may have caused the given error, or if the statement needs fresh columns or names.
//
// If the node cannot rule out that its catalog is stale, doubt is the error to report instead of failed. Programs
// treat "column does not exist" as their own bug, and would not retry.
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

// confirmFailed is Confirm for a statement that could not be planned. It first tries to refresh the whole catalog,
// because the planner may have stopped before it reached all of the statement's names.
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

// Confirm returns a catalog that is up to date for the given streams. If it cannot get one in time, it returns the
// catalog that this node knows, together with an error.
func (r *Resolver) Confirm(timeout time.Duration, deps []Dependency) (*state.Snapshot, error) {
	ctx, cancel := context.WithTimeout(r.session.life.Running(), r.session.node.cfg.Engine.Patience.For(timeout))
	defer cancel()
	_, err := r.session.node.cfg.Catalog.Names.Confirm(ctx, refsOf(deps)...)
	if err != nil {
		r.session.tx.reads.DoubtsNames = true
	}
	return r.session.Catalog(), failure.Ended(ctx, err)
}

// WantsFreshNames reports whether a plan should know of all renames. That is so for a tail, which continues from an
// id that its client got elsewhere, such as from CLAIM CONSUMER on another node. If the name resolved to an older
// stream, the id would refer to different entries.
func (r *Resolver) WantsFreshNames() bool { return r.follows && !r.session.settings.ReadsLocal() }

// NeedsFreshColumns reports whether a plan must know all changes of columns that were acknowledged on any node.
func (r *Resolver) NeedsFreshColumns() bool {
	return r.readsColumns && r.session.settings.ReadConsistency() == "linearizable"
}

// Outdates reports whether any of deps has changed: its name now means another stream, or the stream's columns or
// indexes differ.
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

// isRedated reports whether two otherwise equal schemas differ in their time of change. A draft's schema gets that
// time only at the commit.
func isRedated(planned, now *state.Schema) bool {
	return planned != now && planned.ChangedAt() != now.ChangedAt()
}

// Doubt lets regclass, to_regclass and the relations of pg_catalog fail if this node could not confirm its catalog.
func (r *Resolver) Doubt() error {
	if r.doubt == nil {
		return nil
	}
	return r.doubt
}

// caughtUp reports whether this node's catalog has caught up since the node started.
func (n *Node) caughtUp() bool {
	select {
	case <-n.cfg.Catalog.CaughtUp():
		return true
	default:
		return false
	}
}

// LookupTimeout limits a request to the catalog if the statement cannot continue without the answer.
const LookupTimeout = reading.LookupTimeout

// freshCatalog returns a catalog that includes every change committed before the call.
func (n *Node) freshCatalog(ctx context.Context) (*state.Snapshot, error) {
	fresh, err := n.RefreshWithin(ctx, LookupTimeout)
	return fresh, failure.Ended(ctx, err)
}

// ListTimeout limits a request to the catalog if the statement can continue with what this node already knows.
const ListTimeout = time.Second

// refreshList refreshes the catalog before streams are listed, because the list must reflect every change made on any
// node before the call. If the refresh fails, Doubt returns an error, unless the session's read_consistency accepts
// lag. If the arguments name some streams, and all of those streams are independent, asking their members is enough.
func (r *Resolver) refreshList(only ...state.Ref) {
	if r.snapshot == nil || r.refreshed || r.listed {
		return
	}
	if _, independent := r.snapshot.Witnesses(only...); len(only) == 0 || !independent {
		only, r.listed = nil, true
	} else if only = slices.DeleteFunc(only, func(name state.Ref) bool { return r.confirmed[name] }); len(only) == 0 {
		return
	}
	s := r.session
	if _, err := (systemSession{s}).ConfirmedCatalog(s.life.Running(), only...); err != nil {
		r.doubt, r.listed = s.node.Explain(err), true
	}
	for _, name := range only {
		if r.confirmed == nil {
			r.confirmed = make(map[state.Ref]bool)
		}
		r.confirmed[name] = true
	}
	r.snapshot = s.Catalog()
}

// refreshFound is refreshList for the arguments of Find. The OIDs of system objects need no refresh.
func (r *Resolver) refreshFound(oids []query.OID, names []string) {
	var wanted []state.Ref
	for _, name := range names {
		wanted = append(wanted, state.Ref{Name: name})
	}
	for _, oid := range oids {
		if desc, _, isOfStream := r.streamOwning(oid); isOfStream {
			wanted = append(wanted, desc.Ref()) // the name of a missing stream is empty, so the catalog is asked
		}
	}
	if len(wanted) > 0 {
		r.refreshList(wanted...)
	}
}

func (s *Session) TargetsOf(deps []Dependency) (targets []engine.Target) {
	for _, d := range deps {
		if stream, ok := s.node.cfg.Catalog.Snapshot().StreamByID(d.ID); ok {
			targets = append(targets, engine.Target{Stream: stream.ID, Config: stream.Config})
		}
	}
	return targets
}
