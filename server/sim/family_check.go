package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// finish checks all running clusters. Then it stops all but one, which must be able to archive all its entries. A
// restore must find exactly those entries, and so must a recovery from one of that cluster's earlier snapshots.
func (f *family) finish() {
	time.Sleep(20 * familyTick)
	for _, c := range f.running {
		f.checkReads(c)
	}
	c := f.running[f.random.IntN(len(f.running))]
	for _, other := range slices.Clone(f.running) {
		if other != c {
			f.lose(other)
		}
	}
	time.Sleep(20 * familyTick) // wait until the cluster has seen all that the other clusters have done
	if rival := c.newest().Archive().Rival; rival != "" && f.born == 1 {
		f.fail("only a fork is a dispute", "the rival is %s", rival)
	}
	if !f.checkReads(c) { // stop here, because a move of the cluster's archive would wait for the missing objects
		return
	}
	at := c.newest().Archive().InUse()[0]
	adopts := f.random.IntN(2) == 0 || c.processes()[0].archive.Ownership.Standing(at) == timeline.Foreign
	if adopts {
		f.must(c, "adopts for good", func(ctx context.Context, s *session) error {
			_, err := s.process.archive.Ownership.Adopt(ctx, true)
			return err
		})
	}
	f.append(c)
	f.must(c, "has archived all", func(_ context.Context, s *session) error {
		if garbage := s.catalog.Snapshot().Garbage(); adopts && len(garbage) > 0 {
			return fmt.Errorf("the garbage is %v", garbage)
		}
		return c.checkArchived(s)
	})
	if !f.checkReads(c) {
		return
	}
	err := f.try(c, func(ctx context.Context, s *session) error { return c.checkRestore(ctx, s, adopts) })
	if hole, ok := errors.AsType[holeError](err); ok && f.mayLose(c, hole.stream, int(hole.last)) {
		return // reads have found the entries in a third cluster's object, which a restore does not use
	}
	f.judge("a restore has one history", err)
	own := slices.DeleteFunc(slices.Clone(f.snapshots), func(s snapshot) bool { return s.of != c })
	if len(own) > 0 && len(c.hosts) > 1 && !c.deposed {
		f.recover(c, own[f.random.IntN(len(own))])
	}
}

// mayLose reports whether a cluster is allowed to have lost an entry. Another cluster must have trimmed or dropped the
// stream. Also, the entry must come from the cluster's snapshot, or another cluster must have adopted the archive.
func (f *family) mayLose(c *relative, id replication.StreamID, entry int) bool {
	cut := slices.ContainsFunc(f.cuts[id], func(other *relative) bool { return other != c })
	return cut && (entry <= c.streams[id].inherited || c.deposed)
}

// checkReads demands that a cluster reads only its own entries, and reports whether it can read all.
func (f *family) checkReads(c *relative) (complete bool) {
	complete = true
	for _, id := range slices.Sorted(maps.Keys(c.streams)) {
		want := c.streams[id]
		f.must(c, fmt.Sprint("reads stream ", id), func(ctx context.Context, s *session) error {
			d, _ := s.catalog.Snapshot().StreamByID(id)
			if _, err := s.engine.ReadPoint(ctx, id, d.Config); err != nil {
				return err
			}
			scan, err := s.engine.Read(ctx, engine.ReadRequest{Stream: id, Config: d.Config, Descending: true})
			if err != nil {
				return err
			}
			defer scan.Close()
			next := len(want.entries)
			for ; scan.Next(ctx); next-- {
				if e := scan.Entry(); int(e.ID) != next || string(e.Data) != want.entries[next-1] {
					f.fail("readers see one stream", "%s reads %q as entry %d of stream %d: %+v", c.name, e.Data, e.ID, id, want)
					return nil
				}
			}
			switch {
			case next <= want.trimmed:
			case engine.KindOf(scan.Err()) == engine.KindCorrupt && f.mayLose(c, id, next):
				complete = false
			default:
				f.fail("a copy does no harm", "%s lacks entry %d of stream %d: %v, %+v", c.name, next, id, scan.Err(), want)
			}
			return nil
		})
	}
	return complete && !f.failed()
}

// checkArchived returns an error unless all entries are evicted, and recorded at the only location.
func (c *relative) checkArchived(s *session) error {
	snapshot := s.catalog.Snapshot()
	if a := snapshot.Archive(); len(a.Locations) > 1 || snapshot.Unmoved() > 0 || s.process.archive.Ownership.CheckWrite(a, a.Locations[0]) != nil {
		return fmt.Errorf("the archive is %+v", a)
	}
	for d := range snapshot.Archived() {
		local, _ := s.engine.Tiers.Local(d.ID)
		if a := d.Archived; int(local.First) <= len(c.streams[d.ID].entries) || a.Last.ID > 0 && a.Recorded != a.Revision {
			return fmt.Errorf("stream %d is local from %d: %+v", d.ID, local.First, *a)
		}
	}
	return nil
}

// holeError is the refusal to restore a stream that lacks objects.
type holeError struct {
	stream replication.StreamID
	last   replication.EntryID
}

func (e holeError) Error() string {
	return fmt.Sprintf("no object has entry %d of stream %d", e.last, e.stream)
}

// checkRestore reads the archive as walle restore does. After ADOPT ARCHIVE, the restore must find only one timeline to
// continue, so that an operator need not choose.
func (c *relative) checkRestore(ctx context.Context, s *session, adopted bool) error {
	a, tree := s.catalog.Snapshot().Archive(), timeline.NewTree()
	root, err := s.process.archive.Root(ctx, a.Locations[0])
	if err != nil {
		return err
	}
	if _, err := root.Survey(ctx, tree); err != nil {
		return err
	}
	own := a.Timelines.Current()
	if ends := tree.Ends(0, 0); !slices.Contains(ends, own) || adopted && len(ends) > 1 {
		return fmt.Errorf("the archive ends with %v, and the cluster with %v", ends, own)
	}
	holdings, err := root.Inventory(ctx, tree, tree.Line(own))
	restored := make(map[replication.StreamID][]string)
	for _, h := range slices.DeleteFunc(holdings, func(h archive.Holding) bool { return h.Dropped || h.Damage != nil }) {
		if _, exists := c.streams[h.Folder.Stream]; exists {
			if holes := h.Manifest().Holes(archive.SpanOf(h.Record.Extent)); holes != nil {
				return holeError{h.Folder.Stream, holes[len(holes)-1].Last}
			}
		}
		for _, n := range h.Manifest().Within(object.Span{First: h.Record.First, Last: math.MaxInt64}) {
			use := func(entries []replication.Entry) bool {
				for _, e := range entries {
					if e.ID >= h.Record.First {
						restored[h.Folder.Stream] = append(restored[h.Folder.Stream], string(e.Data))
					}
				}
				return true
			}
			err = cmp.Or(err, h.Folder.OrRemainder(ctx, n, h.Record.First, func(n object.Name) error {
				return h.Folder.Scan(ctx, n, replication.Position{}, use)
			}))
		}
	}
	for id, want := range c.streams {
		if !slices.Equal(restored[id], want.entries[want.trimmed:]) {
			return fmt.Errorf("stream %d is restored as %q, and was %+v: %v", id, restored[id], want, err)
		}
	}
	return nil
}

// recover loses a cluster that has archived all its entries, and recovers one disk of an earlier snapshot.
func (f *family) recover(lost *relative, from snapshot) {
	f.count("recovery of a snapshot")
	was := lost.newest().Archive()
	f.lose(lost)
	c := f.newRelative(from, f.unique(), f.unique())
	c.streams = maps.Clone(lost.streams)
	maps.DeleteFunc(c.streams, func(_ replication.StreamID, s expected) bool { return s.trimmed == len(s.entries) })
	h := c.hosts[0]
	c.hosts[1].lost, c.hosts[2].lost = true, true
	var told []state.Location
	if lost.unnoted > from.moves {
		f.count("recovery from before a move without a note")
		told = lost.moves[from.moves:]
	}
	disk := newDisk(h, h.state)
	s, err := catalog.Inspect(disk, disk, c.founders())
	if err == nil {
		err = catalog.Recover(s, disk, h.self.ID, idsOf(c.hosts[1:]), nil, f.random.Uint64(), told...)
	}
	f.judge("nodes start", err)
	h.leaveDisk(disk.last())
	f.start(c)
	f.must(c, "has recovered", func(ctx context.Context, s *session) error {
		if _, waits := s.catalog.Snapshot().AwaitsRemaining(); !waits {
			return nil
		}
		return fmt.Errorf("it waits: %v", f.answer(ctx, s, was))
	})
	if !f.checkReads(c) {
		f.fail("a recovery keeps what was archived", "%s lacks objects", c.name)
	}
}

var movedTo = regexp.MustCompile(`timeline (\w+) \([^)]*\) has moved to "(\w+)"`)

// answer responds to a recovery's question about the archive. It acts as an operator who knows which of the listed
// timelines belonged to the lost cluster.
func (f *family) answer(ctx context.Context, s *session, was *state.Archive) error {
	service := s.process.archive
	question := questionOf(service)
	for _, move := range movedTo.FindAllStringSubmatch(question, -1) {
		if !slices.ContainsFunc(was.Timelines.Line, func(own state.Timeline) bool { return own.ID.String() == move[1] }) {
			continue
		}
		if slices.ContainsFunc(s.catalog.Snapshot().Archive().InUse(), func(at state.Location) bool { return at.URL == move[2] }) {
			return nil // the cluster already uses that location, so its question is about to change
		}
		f.count("recovery from before a move")
		return service.Set(ctx, state.Location{URL: move[2]}, archive.Departure{})
	}
	for _, own := range slices.Backward(was.Timelines.Line) {
		if strings.Contains(question, own.ID.String()) {
			f.count("named timeline")
			return service.Choose(ctx, own.ID, false)
		}
	}
	return nil
}

// questionOf returns what a recovery asks of an operator; "" if nothing.
func questionOf(service *archive.Service) string {
	for _, f := range service.Findings.List() {
		if f.Trouble == archive.Undecided {
			return f.Err.Error()
		}
	}
	return ""
}
