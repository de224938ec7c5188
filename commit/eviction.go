package commit

import (
	"context"
	"slices"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// Eviction makes sure that no other session leads a stream when DROP or RENAME takes the stream's name away. If
// another session holds a lease, the Eviction fails with a *catalog.OccupiedError. With force, it waits for the lease
// to end instead. Then it takes four steps:
//
//  1. It reserves the streams, with claims of its own.
//  2. It marks them in the catalog, so that later claims by other sessions do not take them.
//  3. It renews the reservations, which fails if another claim has come before the mark. Then it begins again.
//  4. It publishes the change, however long that takes.
//
// Step 2 is skipped until the cluster has state.Version14. An Eviction does not wait for another commit's mark: see
// catalog.Preparations.RetryMarked. One goroutine owns an Eviction, and has to call End.
type Eviction struct {
	catalog *catalog.Catalog
	session Session
	force   bool

	vacancy *catalog.Vacancy
	own     map[replication.StreamID]bool // true for streams that the session itself has claimed
	inDoubt bool                          // the outcome of publishing a change is unknown
}

// NewEviction returns an Eviction without streams.
func NewEviction(c *catalog.Catalog, s Session, force bool) *Eviction {
	return &Eviction{catalog: c, session: s, force: force, vacancy: c.Statements.NewVacancy(force), own: make(map[replication.StreamID]bool)}
}

// Removal is a DROP or a RENAME of one stream or consumer.
type Removal struct {
	Name    state.Ref
	Cascade bool
	// Victims returns the streams and consumers that lose their names, given the stream or consumer that Name refers
	// to. It returns an error if the statement is going to fail, so that FORCE does not fence a leader needlessly.
	Victims func(state.Desc) ([]state.Desc, error)
	// Publish writes the change to the catalog, under the given guard and commit id.
	Publish func(catalog.Guard, state.CommitID) error
}

// Remove performs all four steps of an Eviction for r. If Remove gets as far as calling r.Publish, it returns the
// result of that call.
func (e *Eviction) Remove(ctx context.Context, r Removal) error {
	return attempting(func() error {
		d, exists, err := e.catalog.FindFresh(ctx, r.Name)
		if err != nil {
			return err
		}
		var victims []state.Desc
		if exists {
			// If Victims fails, the guard in removeOnce reports that error later, without revealing a hidden stream.
			if list, err := r.Victims(d); err == nil {
				victims = list
			}
		}
		return e.removeOnce(ctx, r, victims)
	})
}

func (e *Eviction) removeOnce(ctx context.Context, r Removal, victims []state.Desc) error {
	if err := e.Clear(ctx, victims); err != nil {
		return err
	}
	marks := e.markings(victims)
	// The mark keeps the stream from getting a new, unreserved consumer.
	if r.Cascade && len(victims) > 0 && victims[0].Sequenced() {
		marks = append(marks, state.MarkingOf(&victims[0], true))
	}
	p := e.catalog.Preparations.Begin()
	defer p.End(ctx)
	if len(marks) > 0 && hasMarks(e.catalog) {
		if _, err := p.Prepare(ctx, nil, marks); catalog.IsOvertaken(err) {
			return errMovedOn
		} else if err != nil {
			return r.Name.Named(err)
		}
	}
	if err := e.renew(ctx, victims); err != nil {
		return err
	}
	err := r.Publish(func(d state.Desc) error {
		now, err := r.Victims(d)
		if err != nil {
			return err
		}
		return e.checkCovered(now, victims)
	}, p.Commit())
	e.note(err)
	return err
}

func hasMarks(c *catalog.Catalog) bool { return c.Snapshot().ClusterVersion() >= state.Version14 }

// Clear reserves the victims (step 1 of Eviction). A statement that removes several streams first calls Clear with the
// victims of all its removals.
func (e *Eviction) Clear(ctx context.Context, victims []state.Desc) error {
	if e.force {
		var end func()
		ctx, end = e.session.WaitForLease(ctx)
		defer end()
	}
	err := e.reserve(ctx, victims)
	if err != nil && ctx.Err() != nil { // the cause says which timeout it was
		return context.Cause(ctx)
	}
	return err
}

func (e *Eviction) reserve(ctx context.Context, victims []state.Desc) error {
	for _, d := range victims {
		if err := e.checkUnmarked(ctx, d.ID); err != nil {
			return d.Ref().Named(err)
		}
		e.own[d.ID] = e.session.Holds(ctx, d.ID)
	}
	return e.vacancy.Clear(ctx, slices.DeleteFunc(slices.Clone(victims), func(d state.Desc) bool { return e.own[d.ID] }))
}

// checkUnmarked returns an error if another commit has marked a stream. With force, it abandons that commit first.
func (e *Eviction) checkUnmarked(ctx context.Context, id replication.StreamID) error {
	if d, _ := e.catalog.Snapshot().StreamByID(id); e.force && d.Mark.IsSet() {
		_ = e.catalog.Preparations.Abandon(ctx, d.Mark.Commit) // if it fails, the wait for the mark reports why
	}
	d, _ := e.catalog.Snapshot().StreamByID(id)
	return d.CheckUnmarked()
}

// markings returns the marks to set on the victims (step 2 of Eviction). A stream that FORCE could not claim gets no
// mark. Such a stream has no reservation to renew, and its members may be lost, so they could not learn of the mark.
func (e *Eviction) markings(victims []state.Desc) (marks []state.Marking) {
	for _, d := range victims {
		if !d.Sequenced() && !e.vacancy.HasOutwaited(d) {
			marks = append(marks, state.MarkingOf(&d, true))
		}
	}
	return marks
}

// renew renews the reservations (step 3 of Eviction). It returns state.Abandoned() if one has been lost.
func (e *Eviction) renew(ctx context.Context, victims []state.Desc) error {
	isLost := func(d state.Desc) bool { return e.own[d.ID] && !e.session.Holds(ctx, d.ID) }
	if e.vacancy.Renew(ctx, victims) && !slices.ContainsFunc(victims, isLost) {
		return nil
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return state.Abandoned()
}

// checkCovered returns errMovedOn unless all current victims of the change, which the parameter now lists, have been
// reserved.
func (e *Eviction) checkCovered(now, reserved []state.Desc) error {
	isListed := make(map[replication.StreamID]bool)
	for _, d := range reserved {
		isListed[d.ID] = true
	}
	for _, d := range now {
		if !isListed[d.ID] || !(e.own[d.ID] || e.vacancy.Has(d)) {
			return errMovedOn
		}
	}
	return nil
}

// note records whether publishing the change has ended with an unknown outcome.
func (e *Eviction) note(outcome error) {
	e.inDoubt = e.inDoubt || engine.KindOf(outcome) == engine.KindUnknown
}

// End releases the reservations.
func (e *Eviction) End(ctx context.Context) { e.vacancy.End(context.WithoutCancel(ctx), e.inDoubt) }
