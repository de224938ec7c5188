package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/archiver"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// family is a run of several clusters that share one identity and one object store: an original, and clusters started
// from snapshots of its disks. It tests that a cloned or rolled-back cluster cannot harm another one's archive. One
// operator does one thing at a time, while the archivers of all running clusters work. The checks are in
// family_check.go.
type family struct {
	*world    // this world has the object store, the run's log and the result, but no hosts
	random    *rand.Rand
	running   []*relative
	snapshots []snapshot
	born      int
	locations int
	cuts      map[replication.StreamID][]*relative // which clusters have trimmed or dropped a stream with this id
}

// relative is one cluster of a family.
type relative struct {
	*world
	name    string
	streams map[replication.StreamID]expected
	deposed bool             // another cluster has run ADOPT ARCHIVE during its life
	moves   []state.Location // the archive locations to which it has moved
	unnoted int              // len(moves) after the last move that left no note at the old location
}

// expected is the content that a stream must have.
type expected struct {
	entries            []string
	trimmed, inherited int // how many leading entries are trimmed, and how many come from the cluster's snapshot
}

// snapshot is the disks of a cluster at one moment.
type snapshot struct {
	of      *relative
	moves   int // how many moves the cluster had made
	disks   []diskImage
	streams map[replication.StreamID]expected
}

const familyTick = 200 * time.Millisecond

// familySteps are what the operator does to a running cluster.
var familySteps = table[func(*family, *relative)]{
	{30, (*family).append}, {10, (*family).trim}, {4, (*family).drop},
	{8, (*family).takeSnapshot}, {8, (*family).startCopy}, {6, (*family).rollBack}, {8, (*family).restart},
	{6, (*family).adopt}, {4, (*family).move}, {3, (*family).force},
}

func (w *world) runFamily() {
	w.began = time.Now()
	r := w.chance(forArchive)
	f := &family{world: w, random: r, cuts: make(map[replication.StreamID][]*relative)}
	w.weights = weights{
		hosts: 1 + 2*r.IntN(2), sync: time.Millisecond, delay: time.Millisecond, inOrder: true, lease: 3 * time.Second, save: 1, unlimited: true,
		archive: &archiveWeights{scale: archiver.Scale{Tick: familyTick, ObjectBytes: 200, FrameBytes: 100}, cacheBytes: 1},
	}
	w.ledger.store = objectStore{shared: bucket{}, flaws: storeFlaws{delay: 50 * time.Millisecond, listing: time.Duration(r.IntN(2)) * familyTick}}
	original := f.newRelative(snapshot{streams: map[replication.StreamID]expected{}}, "home", "boot")
	f.start(original)
	original.awaitVersion()
	f.move(original)
	f.must(original, "sets the delay", func(ctx context.Context, s *session) error { return s.process.archive.SetDeleteAfter(ctx, familyTick) })
	f.append(original)
	f.takeSnapshot(original)
	for i := 0; i < 16 && !f.failed(); i++ {
		time.Sleep(about(r, 8*familyTick))
		familySteps.draw(r)(f, f.running[r.IntN(len(f.running))])
	}
	f.finish()
	for len(f.running) > 0 {
		f.lose(f.running[0])
	}
	time.Sleep(lateRequest)
}

func (f *family) newRelative(from snapshot, home, mount string) *relative {
	f.born++
	c := &relative{name: fmt.Sprint("cluster ", f.born), streams: maps.Clone(from.streams), world: &world{
		options: Options{Seed: f.random.Uint64()}, weights: f.weights, began: f.began, isClone: true, family: f.world,
	}}
	for id, s := range c.streams {
		c.streams[id] = expected{slices.Clip(s.entries), s.trimmed, len(s.entries)}
	}
	for i := range f.weights.hosts {
		h := newHost(c.world, i)
		h.site = timeline.Site{Home: home, Mount: mount}
		if from.disks != nil {
			h.state = from.disks[i]
		}
		c.hosts = append(c.hosts, h)
	}
	c.net = newNetwork(c.world, len(c.hosts))
	return c
}

func (f *family) start(c *relative) {
	f.tell("%s starts at %v", c.name, c.hosts[0].site)
	f.running = append(f.running, c)
	for _, h := range c.hosts {
		if !h.lost {
			h.start()
		}
	}
}

func (f *family) lose(c *relative) {
	f.tell("%s stops", c.name)
	f.running = slices.DeleteFunc(f.running, func(other *relative) bool { return other == c })
	for _, p := range c.processes() {
		p.host.crash(f.random)
	}
}

// try runs a command on some node of a cluster.
func (f *family) try(c *relative, command func(context.Context, *session) error) error {
	processes := c.processes()
	s := newSession(processes[f.random.IntN(len(processes))])
	ctx, cancel := context.WithTimeout(s.process.serving, healing)
	defer cancel()
	if _, err := s.catalog.Refresh(ctx); err != nil {
		return err
	}
	return command(ctx, s)
}

// must repeats a command until it succeeds.
func (f *family) must(c *relative, what string, command func(context.Context, *session) error) {
	for end := time.Now().Add(2 * healing); !f.failed(); time.Sleep(5 * familyTick) {
		err := f.try(c, command)
		f.tell("%s %s: %v", c.name, what, err)
		if err == nil {
			return
		}
		if time.Now().After(end) {
			f.fail("all works again", "%s %s: %v\nIt finds %v", c.name, what, err, c.processes()[0].archive.Findings.List())
		}
	}
}

// onStream runs a command on one of two streams, which it creates if need be.
func (f *family) onStream(c *relative, what string, command func(context.Context, *session, state.Desc) error) {
	req := state.CreateRequest{Name: names[f.random.IntN(2)], IfNotExists: true}
	req.Lease, req.Local.Age = time.Second, time.Millisecond
	f.must(c, what+" "+req.Name, func(ctx context.Context, s *session) error {
		d, _, err := s.catalog.Statements.CreateStream(ctx, req)
		if err != nil {
			return err
		}
		return command(ctx, s, d)
	})
}

func (f *family) append(c *relative) {
	f.onStream(c, "appends to", func(ctx context.Context, s *session, d state.Desc) error {
		claim, err := s.engine.Claim(ctx, engine.ClaimRequest{Stream: d.ID, Config: d.Config, Lease: d.Lease})
		if err != nil {
			return err
		}
		defer func() { _ = claim.Release(ctx) }() // without a release, the claim expires
		for range 1 + f.random.IntN(6) {
			has, done := c.streams[d.ID], make(chan error, 1)
			text := fmt.Sprint(c.name, "/", len(has.entries)+1)
			req := engine.AppendRequest{Payloads: [][]byte{[]byte(text)}}
			if err := claim.Append(ctx, req, func(r engine.AppendResult) { done <- r.Err }); err != nil {
				return err
			}
			if err := <-done; err != nil {
				return err
			}
			has.entries = append(has.entries, text)
			c.streams[d.ID] = has
		}
		return nil
	})
}

func (f *family) trim(c *relative) {
	f.onStream(c, "trims", func(ctx context.Context, s *session, d state.Desc) error {
		has := c.streams[d.ID]
		has.trimmed = max(has.trimmed, len(has.entries)-f.random.IntN(3))
		c.streams[d.ID], f.cuts[d.ID] = has, append(f.cuts[d.ID], c)
		_, err := s.engine.Trim(ctx, engine.TrimRequest{Stream: d.ID, Config: d.Config, First: replication.EntryID(has.trimmed + 1)})
		return err
	})
}

func (f *family) drop(c *relative) {
	f.onStream(c, "drops", func(ctx context.Context, s *session, d state.Desc) error {
		delete(c.streams, d.ID)
		f.cuts[d.ID] = append(f.cuts[d.ID], c)
		_, err := s.catalog.Statements.Drop(ctx, catalog.DropRequest{Ref: d.Ref()})
		return err
	})
}

func (f *family) takeSnapshot(c *relative) {
	f.tell("snapshot %d is taken of %s", len(f.snapshots), c.name)
	s := snapshot{of: c, moves: len(c.moves), streams: maps.Clone(c.streams)}
	for _, p := range c.processes() {
		s.disks = append(s.disks, p.disk.synced())
	}
	f.snapshots = append(f.snapshots, s)
}

func (f *family) anySnapshot() snapshot {
	i := f.random.IntN(len(f.snapshots))
	f.tell("snapshot %d is used", i)
	return f.snapshots[i]
}

// unique returns a new value for a field of timeline.Site.
func (f *family) unique() string { return fmt.Sprint(f.random.Uint32()) }

// startCopy starts a cluster beside c, as an exact clone or on other machines. Sometimes c is down meanwhile.
func (f *family) startCopy(c *relative) {
	if len(f.running) == 3 {
		f.lose(c)
		return
	}
	f.count("running copy")
	homes := []string{c.hosts[0].site.Home, c.hosts[0].site.Home, f.unique()}
	copied := f.newRelative(f.anySnapshot(), homes[f.random.IntN(len(homes))], f.unique())
	f.start(copied)
	if f.random.IntN(2) == 0 {
		f.lose(c)
		f.trim(copied)
		time.Sleep(about(f.random, 20*familyTick))
		f.start(c)
	}
}

// rollBack replaces a cluster's disks with a snapshot. Each node keeps its timeline.Site, which identifies its data
// directory, so the archive cannot detect the rollback by that.
func (f *family) rollBack(c *relative) {
	f.count("rollback")
	f.lose(c)
	f.start(f.newRelative(f.anySnapshot(), c.hosts[0].site.Home, c.hosts[0].site.Mount))
}

// restart restarts all nodes, perhaps after a power failure.
func (f *family) restart(c *relative) {
	f.lose(c)
	if mount := f.unique(); f.random.IntN(2) == 0 {
		for _, h := range c.hosts {
			h.site.Mount = mount
		}
	}
	f.start(c)
}

func (f *family) adopt(c *relative) {
	force := f.random.IntN(2) == 0
	f.must(c, fmt.Sprint("adopts, with force ", force), func(ctx context.Context, s *session) error {
		abandoned, err := s.process.archive.Ownership.Adopt(ctx, force)
		if errors.As(err, new(*archive.RivalError)) && !force {
			f.count("refused adoption")
			return nil
		}
		if abandoned != nil {
			f.count("abandoned timeline")
		}
		for _, other := range f.running {
			other.deposed = other.deposed || other != c
		}
		return err
	})
}

func (f *family) move(c *relative) {
	f.locations++
	f.relocate(c, false)
}

// force switches to a copy of the bucket, which is made once the cluster has nothing left to write.
func (f *family) force(c *relative) {
	if f.try(c, func(_ context.Context, s *session) error { return c.checkArchived(s) }) != nil {
		return
	}
	f.count("forced location")
	f.locations++
	from := c.newest().Archive().InUse()[0].URL + "/"
	f.withStore(func(s *objectStore) {
		for address, b := range s.shared.copy() {
			if name, ok := strings.CutPrefix(address, from); ok {
				b.address = fmt.Sprint("store", f.locations, "/", name)
				s.shared[b.address] = b
			}
		}
	})
	f.relocate(c, true)
}

func (f *family) relocate(c *relative, force bool) {
	to := state.Location{URL: fmt.Sprint("store", f.locations)}
	c.moves = append(c.moves, to)
	f.must(c, fmt.Sprint("sets ", to.URL, ", with force ", force), func(ctx context.Context, s *session) error {
		before := s.catalog.Snapshot().Archive().InUse()
		err := s.process.archive.Set(ctx, to, archive.Departure{Force: force})
		if before != nil && s.process.archive.Ownership.Standing(before[0]) == timeline.Foreign {
			c.unnoted = len(c.moves)
		}
		return err
	})
}
