package archiver

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/replication"
)

// Config configures an Archiver. All fields but Scale are required. Archive may be nil if the cluster never has an
// archive.
type Config struct {
	Catalog *catalog.Catalog
	Engine  *engine.Engine
	Archive *archive.Service
	Self    replication.NodeID
	Alive   func(replication.NodeID) bool // whether a node is this one or connected to it
	Random  func() uint64
	Logger  *slog.Logger
	Scale
}

// Scale sets sizes and times. A zero field has its default.
type Scale struct {
	Tick        time.Duration // the unit of all intervals; 1 s
	ObjectBytes int           // the size of a full object's entries, by Entry.Size; 16 MiB
	FrameBytes  int           // the size of a frame within an object; object.FrameBytes
	// MemoryBytes is the memory for the objects of all visits. The default has room for four objects, and there is
	// always room for at least one.
	MemoryBytes int
}

// Intervals, in ticks.
const (
	idleTicks    = 8    // the longest pause between two visits
	standbyTicks = 60   // how long a stream may stay unchanged before its other members visit it too
	checkTicks   = 15   // between two requests that show whether the store can be reached
	doubtTicks   = 5    // how long a node waits for other nodes that may know more
	roundTicks   = 60   // the time limit of a round of deletions
	scrubTicks   = 3600 // between two scrubs of a stream
)

const (
	visitsAtOnce = 16
	// visitTimeout limits how long a visit, or any other piece of work, may go without progress.
	visitTimeout = 5 * time.Minute
)

// Archiver does one node's part of the archiving. It visits the streams of which the node is a member, checks that the
// store is reachable, and deletes the objects of trimmed entries and dropped streams. Only one node of the cluster does
// the deleting.
//
// For example, once a stream's oldest entries exceed local_retention, a visit uploads them, notes that in the catalog,
// and writes the stream's record (its description in the archive). Only then does it evict the entries: it deletes them
// from the members. No member is elected for this work. Every step can be repeated safely, so another member simply
// takes over when it sees no progress.
type Archiver struct {
	cfg     Config
	objects *memory
	pace    *pacer
}

// New returns an Archiver that does nothing until Run.
func New(cfg Config) *Archiver {
	cfg.Tick = cmp.Or(cfg.Tick, time.Second)
	cfg.ObjectBytes = cmp.Or(cfg.ObjectBytes, 16<<20)
	cfg.FrameBytes = cmp.Or(cfg.FrameBytes, object.FrameBytes)
	cfg.MemoryBytes = cmp.Or(cfg.MemoryBytes, 4*cfg.ObjectBytes)
	pace := &pacer{every: paceTicks * cfg.Tick, paid: make(map[payer]time.Time)}
	return &Archiver{cfg, newMemory(max(1, cfg.MemoryBytes/cfg.ObjectBytes)), pace}
}

// Run works until ctx ends.
func (a *Archiver) Run(ctx context.Context) {
	if !a.awaitArchive(ctx) {
		return
	}
	var running sync.WaitGroup
	running.Go(func() { a.visitStreams(ctx) })
	running.Go(func() { a.every(ctx, 1, a.cfg.Archive.ResolveAll) })
	running.Go(func() { a.every(ctx, 1, a.beginTimeline) })
	running.Go(func() { a.every(ctx, 1, a.newKeeper().turn) })
	running.Go(func() { a.every(ctx, checkTicks, a.checkStore) })
	running.Go(func() {
		a.every(ctx, 1, (&sweeper{Archiver: a, marked: make(map[replication.StreamID]state.Cut)}).turn)
	})
	running.Wait()
}

// awaitArchive returns true once the cluster has had an archive, or false if ctx ends first.
func (a *Archiver) awaitArchive(ctx context.Context) bool {
	for changed := a.cfg.Catalog.CaughtUp(); ; {
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
		changed = a.cfg.Catalog.Watch()
		if a.cfg.Catalog.Snapshot().Archive().Newest > 0 {
			return true
		}
	}
}

func (a *Archiver) every(ctx context.Context, ticks time.Duration, work func(context.Context)) {
	for ctx.Err() == nil {
		limited, cancel := progress.WithTimeout(ctx, visitTimeout)
		work(limited)
		cancel()
		backoff.Sleep(ctx, ticks*a.cfg.Tick)
	}
}

func (a *Archiver) change(ctx context.Context, ch state.ArchiveChanged) error {
	_, err := a.cfg.Catalog.Propose(ctx, "archive", &ch)
	return err
}

// checkStore finds out whether this node can reach the archive, and whether the damage that it has seen is still there.
func (a *Archiver) checkStore(ctx context.Context) {
	service, settings := a.cfg.Archive, a.cfg.Catalog.Snapshot().Archive()
	var failed error
	for _, at := range settings.InUse() {
		if _, err := a.checkedRoot(ctx, at); err != nil {
			service.Reconnect(at)
			failed = err
		}
	}
	if errors.Is(context.Cause(ctx), context.Canceled) { // the node stops
		return
	}
	service.Findings.Set(0, archive.Unreachable, failed)
	if failed == nil {
		service.RetryUnreadable(ctx)
	}
	for _, f := range service.Findings.List() {
		if damage, ok := errors.AsType[*archive.DamageError](f.Err); ok && f.Trouble == archive.Damaged {
			a.recheck(ctx, f.Stream, damage.Span)
		}
		if f.Trouble == archive.Undecided && !isRecovering(a.cfg.Catalog.Snapshot(), f.Stream) {
			service.Findings.Set(f.Stream, f.Trouble, nil)
		}
	}
}

// isRecovering reports whether a stream is being recovered. If id is 0, it reports whether a recovery has yet to read
// the archive's records.
func isRecovering(s *state.Snapshot, id replication.StreamID) bool {
	if id == 0 {
		_, waits := s.AwaitsRemaining()
		return waits
	}
	d, _ := s.StreamByID(id)
	return d.IsRecovering()
}

func (a *Archiver) checkedRoot(ctx context.Context, at state.Location) (archive.Root, error) {
	root, err := a.cfg.Archive.Root(ctx, at)
	if err != nil {
		return root, err
	}
	return root, root.Check(ctx)
}

// schedule says when this node visits a stream, and keeps state between visits. While busy is true, the visit owns the
// other fields. Otherwise visitStreams owns them.
type schedule struct {
	busy    atomic.Bool
	next    time.Time
	pause   backoff.Delay
	scrub   time.Time
	helping bool // the last visit found work

	attempt   attempt       // the entries of the last upload
	leftovers []object.Name // see leftovers.go
	strays    strayCheck    // see strays.go
	paged     uint64        // the stream's revision when its manifest pages were last complete
	recorded  time.Time     // when this node last wrote a record without a new object

	seen    archivedState
	changed time.Time // when seen last changed, or this node's last visit ended
}

// archivedState is the part of a stream's state that changes whenever a member does some archiving work.
type archivedState struct {
	archived *state.Archived
	local    replication.EntryID
	limits   state.Retention
}

func (a *Archiver) visitStreams(ctx context.Context) {
	var visits errgroup.Group
	visits.SetLimit(visitsAtOnce)
	defer func() { _ = visits.Wait() }() // visits return no errors
	schedules := make(map[replication.StreamID]*schedule)
	for backoff.Sleep(ctx, a.cfg.Tick) {
		s := a.cfg.Catalog.Snapshot()
		maps.DeleteFunc(schedules, func(id replication.StreamID, plan *schedule) bool {
			if d, _ := s.StreamByID(id); d.Config.Has(a.cfg.Self) || plan.busy.Load() {
				return false
			}
			a.cfg.Archive.Findings.Set(id, archive.Behind, nil)
			return true
		})
		for d := range s.Archived() {
			if !d.Config.Has(a.cfg.Self) {
				continue
			}
			if schedules[d.ID] == nil {
				schedules[d.ID] = a.newSchedule()
			}
			if plan := schedules[d.ID]; !plan.busy.Load() && a.isDue(d, plan) {
				plan.busy.Store(true)
				visits.Go(func() error { a.attend(ctx, d.ID, plan); return nil })
			}
		}
	}
}

func (a *Archiver) newSchedule() *schedule {
	return &schedule{
		pause: backoff.Delay{Min: a.cfg.Tick / 2, Max: idleTicks * a.cfg.Tick},
		scrub: time.Now().Add(time.Duration(a.cfg.Random()%scrubTicks) * a.cfg.Tick),
	}
}

// isDue reports whether this node should visit a stream now. Normally only the first connected member does. That member
// may be unable to do the work, so the other members also visit a stream whose archivedState has not changed for
// standbyTicks. They keep visiting as long as they find work.
func (a *Archiver) isDue(d state.Desc, plan *schedule) bool {
	now := time.Now()
	local, _ := a.cfg.Engine.Tiers.Local(d.ID)
	if p := (archivedState{d.Archived, local.First, d.Local}); p != plan.seen {
		plan.seen, plan.changed, plan.next = p, now, now
		plan.pause.Reset()
	}
	if a.isFirst(d.Config.Members, uint64(d.ID)) || plan.helping {
		return !now.Before(plan.next)
	}
	if plan.changed.Equal(now) { // another member is at work
		a.cfg.Archive.Findings.Set(d.ID, archive.Behind, nil)
	}
	return now.Sub(plan.changed) >= standbyTicks*a.cfg.Tick
}

// isFirst reports whether this node is the first connected node in a list, after the list is rotated by turn places.
// Callers pass a stream's id as turn to spread the streams over the nodes.
func (a *Archiver) isFirst(nodes []replication.NodeID, turn uint64) bool {
	turn %= uint64(len(nodes))
	nodes = slices.Concat(nodes[turn:], nodes[:turn])
	first := slices.IndexFunc(nodes, a.cfg.Alive)
	return first >= 0 && nodes[first] == a.cfg.Self
}

var (
	errBacklog = errors.New("entries are due faster than they can be archived")
	errStalled = errors.New("archiving has made no progress for five minutes")
)

// attend visits a stream until nothing is left to do, or until other streams should have a turn.
func (a *Archiver) attend(ctx context.Context, id replication.StreamID, plan *schedule) {
	defer plan.busy.Store(false)
	ctx, cancel := progress.WithTimeoutCause(ctx, visitTimeout, errStalled)
	defer cancel()
	v := &visit{Archiver: a, id: id, plan: plan}
	err := v.run(ctx)
	plan.helping = v.worked && err == nil
	for end := time.Now().Add(idleTicks * a.cfg.Tick); v.worked && err == nil && time.Now().Before(end); {
		err = v.run(ctx)
	}
	switch kind := engine.KindOf(err); {
	case kind == engine.KindMoving || kind == engine.KindTrimmed: // another member or a trim was faster
		err, plan.helping = nil, false
	case errors.Is(err, context.Canceled):
		err = cmp.Or(context.Cause(ctx), err)
	case err == nil && v.full:
		err = errBacklog
	}
	a.cfg.Archive.Findings.Set(id, archive.Behind, err)
	if v.stream != nil && time.Now().After(plan.scrub) && a.isFirst(v.stream.Config.Members, uint64(id)) && v.scrub(ctx) == nil {
		plan.scrub = time.Now().Add(scrubTicks * a.cfg.Tick)
	}
	plan.changed, plan.next = time.Now(), time.Now().Add(plan.pause.Next())
}
