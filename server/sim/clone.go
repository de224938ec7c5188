package sim

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/engine"
)

// nextSite returns where a host's next process runs. Often the machine has rebooted, and sometimes the node has moved.
func (h *host) nextSite() timeline.Site {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.world.family != nil {
		return h.site
	}
	r := h.world.chance(forSites, uint64(h.index), uint64(h.lives))
	if h.site.Mount == "" || r.IntN(2) == 0 {
		h.site.Mount = fmt.Sprint("boot ", h.lives)
	}
	if h.site.Home == "" || r.IntN(8) == 0 {
		h.site.Home = fmt.Sprint("directory ", h.lives)
	}
	return h.site
}

// adopt runs ADOPT ARCHIVE if the node has found that it may not write or delete in the archive.
func (o *operator) adopt(ctx context.Context) {
	p := o.session.process
	asks := func(f archive.Finding) bool { return f.Trouble == archive.ReadOnly || f.Trouble == archive.AddOnly }
	if slices.ContainsFunc(p.archive.Findings.List(), asks) {
		o.world.count("adoption")
		// After a recovery the adoption needs FORCE, because a lost node's late request looks like another cluster's.
		_, recovered := o.world.history.catalogRecovered()
		_, err := p.archive.Ownership.Adopt(ctx, recovered)
		o.world.tell("%s adopts the archive: %v", p, err)
	}
}

var suggested = regexp.MustCompile(`archive_timeline = '(\w+)'`)

// confirmTimeline answers a recovery that asks which timeline of the archive to continue. It accepts the suggested
// one.
func (o *operator) confirmTimeline(ctx context.Context) {
	p := o.session.process
	if match := suggested.FindStringSubmatch(questionOf(p.archive)); match != nil {
		id, _ := timeline.ParseID(match[1])
		o.world.tell("%s names timeline %v: %v", p, id, p.archive.Choose(ctx, id, false))
	}
}

// clone is a second cluster, started from snapshots of all disks. It runs after the original has finished, on a copy
// of the object store from the time of the snapshots. So it sees what it would see if the original had been down ever
// since.
type clone struct {
	*world
	random *rand.Rand
	exact  bool   // its nodes have the same timeline.Site.Home as the original's
	before bucket // the store at the time of the snapshots
}

// snapshotAll takes snapshots of all disks for the run's clone, while clients and faults go on. A later call replaces
// the clone.
func snapshotAll(w *world, r *rand.Rand) {
	c := &clone{world: &world{options: w.options, weights: w.weights, began: w.began, isClone: true}, random: r, exact: r.IntN(2) == 0}
	c.weights.keyed, c.weights.shared, c.weights.purges = false, false, false
	living := w.living()
	for _, h := range w.hosts {
		c.hosts = append(c.hosts, c.copyOf(h, slices.Contains(living, h)))
	}
	w.withStore(func(s *objectStore) {
		c.before = s.shared.copy()
		w.clone = c
	})
	w.tell("snapshots of all disks are taken, for an exact clone: %t", c.exact)
}

func (c *clone) copyOf(original *host, living bool) *host {
	h := newHost(c.world, original.index)
	original.mu.Lock()
	p := original.up
	h.state, h.lives, h.lost = original.state, original.lives, !living || original.lives == 0
	if c.exact {
		h.site.Home = original.site.Home
	}
	original.mu.Unlock()
	if p != nil {
		h.state = p.disk.synced()
	}
	return h
}

func (b bucket) copy() bucket {
	copied := make(bucket)
	for address, object := range b {
		copied[address] = new(*object)
	}
	return copied
}

// run lets the clone trim and drop its streams, restart, and do so again.
func (c *clone) run() {
	c.net = newNetwork(c.world, len(c.hosts))
	c.ledger.store = objectStore{shared: c.before.copy(), flaws: storeFlaws{delay: time.Millisecond}}
	for range 2 {
		for _, h := range c.hosts {
			if !h.lost {
				h.start()
			}
		}
		newOperator(c.world, c.random).try(c.discard)
		time.Sleep(25 * c.weights.archive.scale.Tick)
		for _, p := range c.processes() {
			p.host.shut()
		}
	}
}

// discard tries to trim or drop each archived stream. That fails if the snapshots do not include a majority.
func (c *clone) discard(ctx context.Context) error {
	s := newSession(c.processes()[0])
	if err := s.process.archive.SetDeleteAfter(ctx, time.Microsecond); err != nil {
		return err
	}
	for d := range s.catalog.Snapshot().Archived() {
		if c.random.IntN(2) == 0 {
			_, _ = s.catalog.Statements.Drop(ctx, catalog.DropRequest{Ref: d.Ref(), Cascade: true})
		} else {
			_, _ = s.engine.Trim(ctx, engine.TrimRequest{Stream: d.ID, Config: d.Config, First: d.Extent().Last.ID + 1})
		}
	}
	return nil
}

// check demands that the clone has deleted no entries, and no record of the original. Unless it is exact (see
// clone.exact), it must have changed nothing in the store.
func (c *clone) check() error {
	c.ledger.mu.Lock()
	defer c.ledger.mu.Unlock()
	store := &c.ledger.store
	for _, r := range store.removals {
		if _, _, entries := r.maybeEntries(); entries || !c.exact || c.before[r.address] != nil && strings.Contains(r.address, "/records/") {
			return fmt.Errorf("it has deleted %s", r.address)
		}
	}
	for _, address := range slices.Sorted(maps.Keys(store.shared)) {
		if old := c.before[address]; old != nil && slices.Equal(old.data, store.shared[address].data) {
			continue
		}
		if strings.HasSuffix(address, string(timeline.Adopted)) || !c.exact {
			return fmt.Errorf("it has written %s", address)
		}
	}
	return nil
}

// tryClone runs and checks the clone, if the run has one. Failures that other checkers find in the clone are ignored,
// because those checkers do not know the clone's past.
func (w *world) tryClone() {
	if w.clone == nil || w.failed() {
		return
	}
	w.clone.run()
	if err := w.clone.check(); err != nil {
		w.fail("a clone does no harm", "%v\n%s", err, strings.Join(w.clone.history.story(), "\n"))
	}
}
