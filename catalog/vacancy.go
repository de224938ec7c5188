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
// A Vacancy claims those streams, like any other client. It would not be enough to ask the replicas whether there is
// a writer:
//
//  1. DROP on node A finds no writer.
//  2. A session on B claims the stream, finds that it still has its name, and appends.
//  3. The drop is committed.
//
// The leases of a Vacancy are short, but the entry of the drop may be delayed for any length of time. So package
// commit marks the streams in the catalog, and then calls Renew. Another claim that came before the mark makes the
// renewal fail. A later claim finds the mark in its second look-up (see Statements.Claim), and gives way. So safety
// does not depend on clocks.
//
// One goroutine owns a Vacancy, and has to call End.
type Vacancy struct {
	statements *Statements
	force      bool
	claims     map[replication.StreamID]*engine.Claim // nil for a stream that was cleared without a claim
}

// NewVacancy returns a Vacancy without streams. If force is set, the Vacancy fences existing leaders and waits for
// their leases to expire.
func (st *Statements) NewVacancy(force bool) *Vacancy {
	return &Vacancy{statements: st, force: force, claims: make(map[replication.StreamID]*engine.Claim)}
}

// OccupiedError means that a stream or a consumer has a leader, or that it is not known whether it has one.
type OccupiedError struct {
	Desc state.Desc
	Held *engine.Error // an error of KindHeld; nil if the replicas could not be asked
}

func (e *OccupiedError) Error() string { return fmt.Sprintf("%q may have a leader", e.Desc.Name) }

const (
	// clearedAtOnce is how many claims a Vacancy asks for at the same time.
	clearedAtOnce = 256
	// releaseGrace is how long a Vacancy waits for a leader to release its claim. A client that has just closed its
	// session does not wait for that release.
	releaseGrace = time.Second
	// reserveTimeout is how long the replicas may take to answer a claim, apart from any lease.
	reserveTimeout = 2 * time.Second
)

// Clear claims the listed streams and consumers, and returns once no client holds a lease on them. A client can claim
// them again if the Vacancy's leases expire, which Renew detects. Clear skips the logs that clients cannot claim, such
// as shared streams, and those that have lost their names meanwhile.
func (v *Vacancy) Clear(ctx context.Context, list []state.Desc) error {
	listed := make(map[replication.StreamID]bool)
	list = slices.DeleteFunc(slices.Clone(list), func(d state.Desc) bool {
		claim, cleared := v.claims[d.ID]
		needless := listed[d.ID] || needsNoClaim(d) || (cleared && (claim == nil || claim.Err() == nil))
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
	return cleared || needsNoClaim(d)
}

// needsNoClaim reports whether d is a log that no client can claim.
func needsNoClaim(d state.Desc) bool { return d.Sequenced() || d.Restoring }

// HasOutwaited reports whether Clear could not claim d, and has instead waited for its leases to expire. That happens
// only with force.
func (v *Vacancy) HasOutwaited(d state.Desc) bool {
	claim, cleared := v.claims[d.ID]
	return cleared && claim == nil
}

// Renew renews the claims of the listed streams, and reports whether all renewals succeeded, which proves that no
// other claim has served since Clear. It forgets the claims that it could not renew, so that the next Clear claims
// those streams again.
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

// clear claims one stream. With force, it returns a nil claim and no error for a stream that cannot be claimed, such
// as one whose members are lost.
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
		case kind != engine.KindHeld: // the next iteration finds out whether the members were only slow
			outwaited = backoff.Sleep(ctx, v.longestLease(ctx, d))
		case v.force:
			if claim, err = v.reserve(ctx, d, engine.Force, held.Remaining); err == nil || errors.Is(err, errRenamed) {
				return claim, err
			}
			// Wait, or else the next iteration would mistake this claim's promises for a leader's.
			backoff.Sleep(ctx, releaseGrace)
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
		if now.ID != d.ID { // the name now refers to another stream, on which the caller has not checked its privileges
			return nil, errRenamed
		}
		return e.Reserve(ctx, now.ID, now.Config, mode, elected)
	})
	if now, _ := v.statements.catalog.Snapshot().Find(d.Ref()); err != nil && now.ID != d.ID {
		return nil, errRenamed
	}
	return claim, err
}

// longestLease returns a time after which every lease that the members of d have granted so far has expired. A lease
// that exceeds LeaseBound counts only if every member has granted it, so any member that answers knows of it.
func (v *Vacancy) longestLease(ctx context.Context, d state.Desc) time.Duration {
	left := d.LeaseBound()
	for _, s := range status.Of(v.statements.cfg.Engine.Status.FirstMajority(ctx, d.ID, d.Config)).Reserving() {
		left = max(left, s.Remaining)
	}
	return left
}

// End releases the claims. inDoubt says that the drop or rename may still be committed. In that case End lets the
// leases expire instead of releasing them.
func (v *Vacancy) End(ctx context.Context, inDoubt bool) {
	ctx, cancel := context.WithTimeout(ctx, reserveTimeout)
	defer cancel()
	for _, id := range slices.Sorted(maps.Keys(v.claims)) { // so that simulated runs are repeatable
		switch claim := v.claims[id]; {
		case claim == nil:
		case inDoubt, !v.statements.catalog.Snapshot().Has(id):
			claim.Drop()
		default:
			claim.Abandon(ctx)
		}
	}
}
