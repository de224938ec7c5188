package sim

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/archiver"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// hasArchive reports whether a run has an archive even without Options.Archive. The first 1000 seeds have none,
// because the quick mutant tests rely on those runs staying as they are.
func hasArchive(o Options) bool {
	return o.Seed > 1000 && o.Seed%9 == 0 && !o.Small && !o.Consumers && !o.Workers
}

// archiveWeights are the parameters of a run with an archive.
type archiveWeights struct {
	scale       archiver.Scale
	flaws       storeFlaws
	deleteAfter time.Duration
	cacheBytes  int64
	late        bool // the archive is configured only after clients and faults have started
}

// addArchive gives the run an archive, and makes its streams live long enough for entries to be evicted, that is,
// deleted from the disks once the archive has them.
func (w *weights) addArchive(r *rand.Rand, o Options) {
	w.archive = &archiveWeights{
		scale: archiver.Scale{
			Tick: scaled(r, 50*time.Millisecond, 200*time.Millisecond), ObjectBytes: 200 << r.IntN(4), FrameBytes: 100 << r.IntN(3),
		},
		flaws: storeFlaws{
			delay:    scaled(r, 200*time.Microsecond, 20*time.Millisecond),
			listing:  time.Duration(r.IntN(2)) * scaled(r, 10*time.Millisecond, 500*time.Millisecond),
			failures: float64(r.IntN(2)) * 0.1 * r.Float64(),
			garbles:  float64(r.IntN(3)/2) * 0.3 * r.Float64(),
		},
		deleteAfter: between(r, time.Second, 4*time.Second), cacheBytes: 1 << (10 + r.IntN(8)), late: r.IntN(4) == 0,
	}
	if !w.operated {
		w.names, w.length, w.think = min(w.names, 2), 5*time.Second, scaled(r, 40*time.Millisecond, 200*time.Millisecond)
		w.every, w.outage = scaled(r, 200*time.Millisecond, time.Second), scaled(r, 50*time.Millisecond, time.Second)
	}
	// Most runs are as slow as an object store. The others are as fast as a directory, so that more of the archiver's
	// steps meet faults.
	if o.Seed%4 != 0 {
		w.archive.flaws.least, w.length, w.think = storeTime, 2*w.length, 2*w.think
	}
	w.statements = min(w.statements, 100)
	if !o.Small {
		w.verbs = slices.Concat(operatedVerbs, table[verb]{{10, claim}, {30, insert}, {15, read}, {4, trim}})
	}
	w.faults = slices.Concat(w.faults, some(r, table[fault]{
		{5, fault{"outage of the store", cutStore}},
		{4, fault{"unmounted store", unmountStore}},
		{5, fault{"damaged object", damageObject}},
		{2, fault{"clone", snapshotAll}},
	}))
	if w.operated {
		w.faults = append(w.faults, some(r, table[fault]{
			{10, fault{"operator", operate((*operator).rewind)}},
			{6, fault{"operator", operate((*operator).loseMajority)}},
		})...)
	}
}

// openArchive opens the process's access to the archive, if the run has one.
func (p *process) openArchive(e *engine.Engine, c *catalog.Catalog, logger *slog.Logger) (scale archiver.Scale) {
	weights := p.host.world.weights.archive
	if weights == nil {
		return scale
	}
	p.archive = archive.Open(archive.Config{
		Catalog: c, Engine: e, Meta: p.disk, Self: p.host.self.ID, Site: p.host.nextSite(), Peers: p, Alive: p.reaches,
		Random: p.draw, Logger: logger,
		Open:       func(_ context.Context, at state.Location) (archive.Store, error) { return storeClient{p, at.URL}, nil },
		CacheBytes: weights.cacheBytes, PageObjects: 1 + int(p.host.world.options.Seed%5),
	})
	p.archive.Register(&p.calls)
	return weights.scale
}

// archivist is a client that sets and moves the archive, changes the local limits of streams, and reads parts of
// streams.
type archivist struct {
	*operator
	setting atomic.Bool // true while it is setting a location
}

// startArchivist starts the archivist, if the run has an archive.
func (w *world) startArchivist() {
	if w.weights.archive == nil {
		return
	}
	w.withStore(func(s *objectStore) { *s = objectStore{shared: bucket{}, outages: make(map[*host]int)} })
	a := &archivist{operator: newOperator(w, w.chance(forArchive, 1))}
	w.archivist = a
	if !w.weights.archive.late {
		a.try(a.setLocation)
	}
	w.withStore(func(s *objectStore) { s.flaws = w.weights.archive.flaws })
	w.calls.start("the archivist", a.run)
}

func (a *archivist) run() {
	w := a.world
	if w.weights.archive.late {
		time.Sleep(about(a.random, 10*w.weights.think))
	}
	for ; !w.stopping(); time.Sleep(about(a.random, 2*w.weights.think)) {
		a.try(a.act)
	}
}

func (a *archivist) act(ctx context.Context) error {
	s := a.session.catalog.Snapshot()
	d, exists := s.Stream(names[a.random.IntN(a.world.weights.names)])
	switch n := a.random.IntN(20); {
	case s.Archive().Current == 0 || exists && n == 0:
		return a.setLocation(ctx)
	case !exists || n == 19:
		a.adopt(ctx)
		return nil
	case n < 3 || n < 12 && !d.Archives():
		limits := localLimits(a.random)
		limits.Age, limits.Bytes = cmp.Or(limits.Age, state.NoLimit), cmp.Or(limits.Bytes, state.NoLimit)
		_, err := a.session.catalog.Statements.AlterStream(ctx, catalog.AlterRequest{Name: d.Name, Options: state.Options{Local: limits}})
		a.world.tell("stream %d gets the local limits %+v: %v", d.ID, limits, err)
		return err
	}
	req := engine.ReadRequest{Descending: a.random.IntN(2) == 0}
	if last := uint64(d.Extent().Last.ID); last > 0 && a.random.IntN(2) == 0 {
		req.From = replication.EntryID(1 + a.random.Uint64N(last))
	}
	return a.session.checkRead(ctx, d, req)
}

// setLocation sets a new location, or the last one again.
func (a *archivist) setLocation(ctx context.Context) error {
	w, p, s := a.world, a.session.process, a.session.catalog.Snapshot()
	a.setting.Store(true)
	defer a.setting.Store(false)
	var unmounted bool
	w.withStore(func(s *objectStore) { unmounted = s.private != nil })
	if unmounted && len(s.Remaining()) == 1 { // no other node could notice that the store is not mounted
		return errStore
	}
	if err := p.archive.SetDeleteAfter(ctx, w.weights.archive.deleteAfter); err != nil {
		return err
	}
	to := fmt.Sprint("store", int(a.session.catalog.Snapshot().Archive().Newest)+min(1, a.random.IntN(4)))
	err := p.archive.Set(ctx, state.Location{URL: to}, archive.Departure{})
	w.tell("%s sets the archive to %s: %v", p, to, err)
	return err
}

// localLimits returns local_retention, local_bytes, both or neither.
func localLimits(r *rand.Rand) (limits state.Retention) {
	if r.IntN(3) > 0 {
		limits.Age = scaled(r, time.Millisecond, time.Second)
	}
	if r.IntN(2) == 0 {
		limits.Bytes = entryBytes * (1 + r.Int64N(12))
	}
	return limits
}

// localLimits returns the local limits for a new stream. It has none until the archive is set.
func (c *client) localLimits() state.Retention {
	if c.session.catalog.Snapshot().Archive().Current == 0 {
		return state.Retention{}
	}
	return localLimits(c.random)
}

// repeatLost does what the manual asks of an operator after a loss. It runs ADOPT ARCHIVE if needed, and repeats the
// trims that the catalog has lost. After a recovery of the catalog, it also repeats lost drops, and confirms the
// timeline.
func (o *operator) repeatLost(ctx context.Context) error {
	w, s := o.world, o.session.catalog.Snapshot()
	_, recovered := w.history.catalogRecovered()
	o.confirmTimeline(ctx)
	o.adopt(ctx)
	for d := range s.Archived() {
		o.name = d.Name
		first, revived := w.lostTrim(d), recovered && w.ledger.dropAsked(d.ID)
		switch known := madeBy(d) != 0; { // whether the clients know the stream
		case revived && known:
			o.drop()
		case revived:
			_, _ = o.session.catalog.Statements.Drop(ctx, catalog.DropRequest{Ref: d.Ref(), Cascade: true})
		case first > 0 && known:
			w.count("repeated trim")
			o.trimTo(first)
		case first > 0:
			_, _ = o.session.trim(ctx, d.Name, first)
		}
	}
	return nil
}

// storeMissed lists the nodes that have not yet noticed that the object store is reachable again. Those nodes refuse
// appends that need the store.
func (w *world) storeMissed() (found []string) {
	unreachable := func(f archive.Finding) bool { return f.Trouble == archive.Unreachable }
	for _, p := range w.processes() {
		if p.archive != nil && slices.ContainsFunc(p.archive.Findings.List(), unreachable) {
			found = append(found, fmt.Sprintf("%s finds %v", p, p.archive.Findings.List()))
		}
	}
	return found
}

// heal demands that the archivers finish their work, and that every node can read every stream.
func (a *archivist) heal() {
	w := a.world
	if left := w.within(healing, w.mending(w.unarchived)); len(left) > 0 {
		for _, p := range w.processes() {
			left = append(left, fmt.Sprintf("%s finds %v", p, p.archive.Findings.List()))
		}
		w.fail("the archive settles", "after %v\n%s", healing, strings.Join(left, "\n"))
	}
	for i, p := range w.processes() {
		for d := range w.newest().Archived() {
			ctx, cancel := context.WithTimeout(p.serving, healing)
			err := newSession(p).checkRead(ctx, d, engine.ReadRequest{Descending: i%2 == 1})
			cancel()
			if err != nil && (engine.KindOf(err) != engine.KindTrimmed || d.Retention == state.Retention{}) {
				w.fail("all works again", "%s reads stream %d: %v", p, d.ID, err)
			}
		}
	}
}
