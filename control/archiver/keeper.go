package archiver

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/backoff"
)

// keeper regularly finds out what the cluster may do in the archive: its timeline.Standing (A7, A8). Every node has a
// keeper.
type keeper struct {
	*Archiver
	seen   situation
	turns  int       // the number of turns since seen last changed
	next   time.Time // when to check the archive again, unless the situation changes first
	failed backoff.Delay
}

type situation struct {
	at       state.LocationID
	standing timeline.Standing
	timeline timeline.ID
	begun    bool
	writes   bool
}

func (a *Archiver) newKeeper() *keeper {
	return &keeper{Archiver: a, failed: backoff.Delay{Min: a.cfg.Tick, Max: checkTicks * a.cfg.Tick}}
}

func (k *keeper) turn(ctx context.Context) {
	service, a := k.cfg.Archive, k.cfg.Catalog.Snapshot().Archive()
	at, _ := a.Location(a.Current)
	o := service.Ownership
	k.turns++
	if now := (situation{at.ID, o.Standing(at), a.Timelines.Current(), o.HasTimeline(a), o.CheckWrite(a, at) == nil}); now != k.seen {
		k.seen, k.turns, k.next = now, 0, time.Now()
	}
	k.report()
	if time.Now().Before(k.next) {
		return
	}
	var failed error
	for _, at := range a.InUse() {
		failed = cmp.Or(failed, o.Look(ctx, at))
	}
	if failed == nil {
		k.next = time.Now().Add(checkTicks * k.cfg.Tick)
		k.failed.Reset()
	} else {
		k.next = time.Now().Add(k.failed.Next())
	}
	if ctx.Err() == nil && !errors.Is(failed, state.ErrMovedOn) {
		service.Findings.Set(0, archive.Unregistered, failed)
	}
}

// report publishes the cluster's standing as a finding. It first waits doubtTicks turns, because other nodes may know
// more than this one.
func (k *keeper) report() {
	set := func(standing timeline.Standing, t archive.Trouble, reason error) {
		if k.seen.standing != standing {
			k.cfg.Archive.Findings.Set(0, t, nil)
		} else if k.turns >= doubtTicks {
			k.cfg.Archive.Findings.Set(0, t, reason)
		}
	}
	set(timeline.Foreign, archive.ReadOnly, archive.ErrForeign)
	set(timeline.Unconfirmed, archive.AddOnly, archive.ErrUnconfirmed)
}

// beginTimeline gives the cluster a timeline of its own, unless another node knows that it already has one. An
// unnecessary timeline does no harm.
//
// beginTimeline does not wait for the store. A clone of the cluster accepts appends even while the store is
// unreachable, and so its history departs from the original's. If the clone had no timeline of its own by then, a later
// recovery of the clone would follow the original's timeline.
func (a *Archiver) beginTimeline(ctx context.Context) {
	o := a.cfg.Archive.Ownership
	o.Learn(ctx)
	if s := a.cfg.Catalog.Snapshot(); !a.lacksTimeline(s) || !s.System().Has(a.cfg.Self) {
		return
	}
	s, err := a.cfg.Catalog.Refresh(ctx) // after this, other nodes are connected
	if err != nil {
		return
	}
	// If another node is first in line, or has already proposed a timeline, give that node some time.
	if !a.isFirst(s.System().Members, 0) || s.Archive().Timelines.Phase == state.TimelineProposed {
		for i := 0; i < doubtTicks && a.lacksTimeline(a.cfg.Catalog.Snapshot()) && backoff.Sleep(ctx, a.cfg.Tick); i++ {
			o.Learn(ctx)
		}
	}
	o.Learn(ctx)
	if a.lacksTimeline(a.cfg.Catalog.Snapshot()) {
		_ = o.Begin(ctx, s.Archive().Timelines.Current()) // the next turn tries again
	}
}

func (a *Archiver) lacksTimeline(s *state.Snapshot) bool {
	return !a.cfg.Archive.Ownership.HasTimeline(s.Archive()) && s.Archive().Current != 0 && s.MayBeginTimeline()
}

// advance allows a record with the given revision to be written. If necessary, it raises the current timeline's Reach,
// which is the highest revision that a record may have.
func (a *Archiver) advance(ctx context.Context, s *state.Snapshot, revision uint64) error {
	t := &s.Archive().Timelines
	if t.Current() == 0 || revision <= t.Reach {
		return nil
	}
	return a.change(ctx, state.ArchiveChanged{Action: state.AdvanceTimeline, Timeline: state.Timeline{ID: t.Current()}, Revision: revision})
}
