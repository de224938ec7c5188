package catalog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// Vacancy keeps some streams and consumers free of leaders while a statement drops or renames them. The next stream
// with the same name could otherwise get a leader while the first one's lease still runs.
//
// A Vacancy claims them, like any other client. To ask the replicas for the writer would not be enough:
//
//  1. DROP on node A finds no writer.
//  2. A session on B claims the stream, finds that it still has its name, and appends.
//  3. The drop is committed.
//
// Its leases are short, and the entry of the drop may be held up for any time. So package commit marks the streams in the
// catalog, and then calls Renew. A claim that has come before the mark makes the renewal fail. A later one finds the mark
// in its second look-up, and gives way. So no clock matters.
//
// One goroutine owns a Vacancy, and has to call End.
type Vacancy struct {
	statements *Statements
	force      bool
	claims     map[replication.StreamID]*engine.Claim // nil for a stream that was cleared without a claim
}

// NewVacancy returns a Vacancy without streams. With force, it fences leaders and waits out their leases.
func (st *Statements) NewVacancy(force bool) *Vacancy {
	return &Vacancy{statements: st, force: force, claims: make(map[replication.StreamID]*engine.Claim)}
}

// OccupiedError means that a stream or a consumer has a leader, or that it is not known whether it has one.
type OccupiedError struct {
	Desc state.Desc
	Held *engine.Error // of KindHeld; nil if the replicas could not be asked
}

func (e *OccupiedError) Error() string { return fmt.Sprintf("%q may have a leader", e.Desc.Name) }

const (
	// clearedAtOnce is how many claims a Vacancy asks for at the same time.
	clearedAtOnce = 256
	// releaseGrace is how long it waits for a release, because a client that closes its session does not wait for that.
	releaseGrace = time.Second
	// reserveTimeout is how long the replicas may take to answer a claim, apart from any lease.
	reserveTimeout = 2 * time.Second
)

// Clear returns once no lease of a client runs on the listed streams and consumers, and none can begin before End.
// It leaves out those that only nodes claim, and those that have lost their names meanwhile.
func (v *Vacancy) Clear(ctx context.Context, list []state.Desc) error {
	listed := make(map[replication.StreamID]bool)
	list = slices.DeleteFunc(slices.Clone(list), func(d state.Desc) bool {
		claim, cleared := v.claims[d.ID]
		needless := listed[d.ID] || d.Sequenced() || d.Restoring || (cleared && (claim == nil || claim.Err() == nil))
		listed[d.ID] = true
		return needless
	})
	won, errs := make([]*engine.Claim, len(list)), make([]error, len(list))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(clearedAtOnce)
	for i, d := range list {
		group.Go(func() error {
			if won[i], errs[i] = v.clear(ctx, d); errors.Is(errs[i], errRenamed) {
				return nil
			}
			return errs[i]
		})
	}
	err := group.Wait()
	for i, d := range list {
		if errs[i] == nil {
			v.claims[d.ID] = won[i]
		}
	}
	return err
}

// Has reports whether Clear has dealt with d, or d needs no claim.
func (v *Vacancy) Has(d state.Desc) bool {
	_, cleared := v.claims[d.ID]
	return cleared || d.Sequenced() || d.Restoring
}

// HasOutwaited reports whether Clear could not claim d, and has only waited for its leases, as force allows.
func (v *Vacancy) HasOutwaited(d state.Desc) bool {
	claim, cleared := v.claims[d.ID]
	return cleared && claim == nil
}

// Renew reports whether no other claim has served in the listed streams since Clear. It forgets those for which it cannot
// tell, so that the next Clear claims them again.
func (v *Vacancy) Renew(ctx context.Context, list []state.Desc) bool {
	errs := make([]error, len(list))
	var renewing errgroup.Group
	renewing.SetLimit(clearedAtOnce)
	for i, d := range list {
		if claim := v.claims[d.ID]; claim != nil {
			renewing.Go(func() error {
				ctx, cancel := v.statements.cfg.Engine.Patience.WithTimeout(ctx, reserveTimeout)
				defer cancel()
				errs[i] = claim.Renew(ctx)
				return errs[i]
			})
		}
	}
	err := renewing.Wait()
	for i, d := range list {
		if claim := v.claims[d.ID]; errs[i] != nil && claim != nil {
			claim.Drop()
			delete(v.claims, d.ID)
		}
	}
	return err == nil
}

// clear claims one stream. With force, it returns no claim for a stream that cannot be claimed, such as one whose
// members are lost.
func (v *Vacancy) clear(ctx context.Context, d state.Desc) (*engine.Claim, error) {
	c := v.statements.catalog
	if v.force && c.membersAreGone(c.Snapshot(), d, max(longAbsence, d.LeaseBound())) {
		return nil, nil
	}
	delay := backoff.Delay{Min: 5 * time.Millisecond, Max: 100 * time.Millisecond}
	patience, outwaited := time.Now().Add(c.cfg.Engine.Patience.ForWrite(releaseGrace)), false
	for ; ctx.Err() == nil; delay.Wait(ctx) {
		claim, err := v.reserve(ctx, d, engine.NoWait, 0)
		held, _ := errors.AsType[*engine.Error](err)
		switch kind := engine.KindOf(err); {
		case err == nil, errors.Is(err, errRenamed), kind == engine.KindShuttingDown:
			return claim, err
		case ctx.Err() != nil, kind == engine.KindFenced:
		case kind != engine.KindHeld && !v.force:
			return nil, &OccupiedError{Desc: d}
		case kind != engine.KindHeld && outwaited:
			return nil, nil
		case kind != engine.KindHeld: // the next turn finds out whether the members were only slow
			outwaited = backoff.Sleep(ctx, v.longestLease(ctx, d))
		case v.force:
			if claim, err = v.reserve(ctx, d, engine.Force, held.Remaining); err == nil || errors.Is(err, errRenamed) {
				return claim, err
			}
			backoff.Sleep(ctx, releaseGrace) // otherwise the next turn would take this claim's promises for a leader's
		case time.Now().After(patience):
			return nil, &OccupiedError{Desc: d, Held: held}
		}
	}
	return nil, c.ended(ctx, "claim")
}

// reserve makes one claim, which may have to wait for a lease. It fails with errRenamed if d has lost its name.
func (v *Vacancy) reserve(ctx context.Context, d state.Desc, mode engine.Mode, lease time.Duration) (*engine.Claim, error) {
	e := v.statements.cfg.Engine
	ctx, cancel := e.Patience.WithTimeout(ctx, lease+reserveTimeout)
	defer cancel()
	claim, _, err := v.statements.Claim(ctx, d.Ref(), mode, func(ctx context.Context, now state.Desc, elected func()) (*engine.Claim, error) {
		if now.ID != d.ID { // the caller has not checked its right to that one
			return nil, errRenamed
		}
		return e.Reserve(ctx, now.ID, now.Config, mode, elected)
	})
	if now, _ := v.statements.catalog.Snapshot().Find(d.Ref()); err != nil && now.ID != d.ID {
		return nil, errRenamed
	}
	return claim, err
}

// longestLease covers any lease that the members of d may have granted so far. A lease that exceeds LeaseBound counts
// only if every member has granted it, so any member that answers knows of it.
func (v *Vacancy) longestLease(ctx context.Context, d state.Desc) time.Duration {
	left := d.LeaseBound()
	for _, s := range status.Of(v.statements.cfg.Engine.Status.FirstMajority(ctx, d.ID, d.Config)).Reserving() {
		left = max(left, s.Remaining)
	}
	return left
}

// End gives the streams back. If the change may yet be committed, the leases run out instead of being released.
func (v *Vacancy) End(ctx context.Context, inDoubt bool) {
	ctx, cancel := context.WithTimeout(ctx, reserveTimeout)
	defer cancel()
	for _, id := range slices.Sorted(maps.Keys(v.claims)) { // so that a seed repeats its run
		switch claim := v.claims[id]; {
		case claim == nil:
		case inDoubt, !v.statements.catalog.Snapshot().Has(id):
			claim.Drop()
		default:
			claim.Abandon(ctx)
		}
	}
}
