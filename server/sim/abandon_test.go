package sim

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/control/archiver"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
	"github.com/walle-log/walle/tools/longtest"
)

var abandonFlag = flag.Uint64("abandon", 0, "the number of seeds of TestAbandonSeeds; 0 for the usual one")

// holed is a shared stream that loses entries for good, which the worlds of TestSeeds never do. It has a model of its own.
type holed struct {
	*scene
	random  *rand.Rand
	members []int
	entries []holedEntry // by id
	first   replication.EntryID
	blind   bool // the index of keys may have lacked lost entries
	steady  bool // no node restarts at random
	workers dispatch.Target
}

type holedEntry struct {
	key          int
	version, at  int64
	lost, worked bool
}

const holedNodes, holedKeys = 5, 12

// Whatever happens after entries are abandoned, all others must stay readable and reach the workers, no version may be
// issued twice, and the archive must have no finding.
func TestAbandonSeeds_Slow(t *testing.T) {
	longtest.Slow(t)
	for seed := range cmp.Or(*abandonFlag, longtest.Or[uint64](6, 150)) {
		runtime.GC()
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withHoled(t, seed, 1+2*int(seed/2%2), func(h *holed) {
				steps := []func(){h.loseObject, h.loseOnMembers, h.evict, h.restart, h.loseIndex, h.moveArchive, h.moveMembers, h.trim, h.recover}
				for i := range 7 {
					step := h.random.IntN(min(len(steps), 2+9*i))
					h.Logf("step %d on %v, with the entries %d to %d and %+v", step, h.members, h.first, h.last(), h.stream().Lost())
					steps[step]()
					h.fill()
					h.work(h.random.IntN(6))
					h.check()
				}
				h.drain()
			})
		})
	}
}

// Damage on all members must cost only the damaged entries, and nothing while one of the members cannot be asked.
func TestAbandonOnMembers(t *testing.T) {
	withHoled(t, 0, 3, func(h *holed) {
		h.evict()
		h.publish(keysBelow(3))
		h.elapse(2 * time.Second)
		lost := object.Span{First: h.last() - 1, Last: h.last() - 1}
		h.blind = true
		h.crash(1, 2, 3)
		for _, host := range h.hosts(1, 2) {
			host.state.streams.Lose(h.stream().ID, lost.First, lost.Last)
		}
		h.start(1, 2)
		h.elapse(3 * time.Second)
		h.wantRefused(1, lost)
		h.host(3).state.streams.Lose(h.stream().ID, lost.First-1, lost.Last)
		h.start(3)
		h.abandon(lost)
		h.check()
		h.loseIndex()
		h.publish(keysBelow(holedKeys))
		h.check()
		h.drain()
	})
}

// With the index of keys intact, a key must go on with its very next version. Retention must pass the range.
func TestAbandonKeepsVersions(t *testing.T) {
	withHoled(t, 1, 1, func(h *holed) {
		h.loseObject()
		h.publish(keysBelow(holedKeys + 1))
		h.check()
		h.drain()
		h.alter(state.Options{Retention: state.Retention{Age: time.Second}})
		h.await("the range is trimmed", func() bool { return h.stream().Lost() == nil })
	})
}

// An entry that has skipped versions may be lost too. They must stay skipped when the ranges grow into one.
func TestAbandonedRangesMerge(t *testing.T) {
	withHoled(t, 1, 1, func(h *holed) {
		h.steady = true
		archive := func(keys ...int) replication.EntryID {
			h.publish(keys)
			h.evict()
			return h.last()
		}
		h.evict()
		first, between, second := archive(1, 2, 3), archive(1), archive(0)
		h.loseObjectWith(first)
		h.loseObjectWith(second)
		h.loseObjectWith(archive(0))
		h.loseObjectWith(between)
		if lost := h.stream().Lost(); len(lost) != 1 {
			t.Fatalf("the ranges are %+v", lost)
		}
		archive(0)
	})
}

func withHoled(t *testing.T, seed uint64, replicas int, test func(*holed)) {
	with := calm(holedNodes, func(_, _ int) time.Duration { return 2 * time.Millisecond })
	with.shared, with.keyed, with.keyBatch = true, true, 4
	with.limits = sequencer.Config{CacheBytes: 1, PipeBytes: 8000, IdleAfter: time.Second}
	with.archive = &archiveWeights{scale: archiver.Scale{Tick: 200 * time.Millisecond, ObjectBytes: 400, FrameBytes: 200}, cacheBytes: 4 << 10}
	stageScene(t, with, func(s *scene) {
		h := &holed{scene: s, random: rand.New(rand.NewPCG(seed, 0)), members: []int{1, 2, 3}[:replicas], entries: make([]holedEntry, 1), first: 1}
		s.world.withStore(func(s *objectStore) {
			*s = objectStore{shared: bucket{}, outages: make(map[*host]int), flaws: storeFlaws{least: storeTime / 20}}
		})
		h.moveArchive()
		req := s.world.share(state.CreateRequest{Name: "s", Members: s.names(h.members...), Schema: s.world.schema()}, 0)
		req.Local.Age, req.Lease = time.Hour, time.Second
		on := s.on(1)
		d, _, err := on.catalog.Statements.CreateStream(s.Context(), req)
		s.must(err)
		crew := consumer.CreateRequest{Stream: d, Workers: &state.Workers{Ordered: seed%2 == 0, Retries: state.DefaultRetries()}}
		crew.Name, crew.Members = crewName, s.names(1, 2, 3, 4, 5)
		h.workers.Log, _, err = consumer.Service{Catalog: on.catalog, Engine: on.engine}.Create(s.Context(), crew)
		s.must(err)
		h.workers.Timeout = healing
		h.fill()
		h.work(h.random.IntN(3))
		test(h)
	})
}

func (h *holed) last() replication.EntryID { return replication.EntryID(len(h.entries) - 1) }
func (h *holed) anyNode() int              { return 1 + h.random.IntN(holedNodes) }

func (h *holed) anyEntry(from, to replication.EntryID) replication.EntryID {
	return from + replication.EntryID(h.random.IntN(int(to+1-from)))
}

func (h *holed) client() *sharing {
	return &sharing{T: h.T, nodes: []*session{h.on(h.anyNode())}, desc: h.stream()}
}

func (h *holed) alter(o state.Options) {
	_, err := h.on(1).catalog.Statements.AlterStream(h.Context(), catalog.AlterRequest{Name: "s", Options: o})
	h.must(err)
}

func (h *holed) fill() {
	for range 3 {
		h.publish(h.random.Perm(holedKeys)[:2+h.random.IntN(3)])
	}
	h.elapse(1200 * time.Millisecond) // for the index
}

// publish appends a group, and checks its versions.
func (h *holed) publish(list []int) {
	c := h.client()
	r := c.must(c.append(0, c.events(0, list...)))
	if r.First != h.last()+1 {
		h.Fatalf("after entry %d the result is %+v", h.last(), r)
	}
	for i, key := range list {
		var issued int64
		for _, e := range h.entries[h.first:] {
			if e.key == key {
				issued = e.version
			}
		}
		lost := h.stream().Lost()
		exact := !h.blind && h.first == 1 && (lost == nil || (len(lost) == 1 && !lost[0].Grown))
		if got := r.Versions[i]; got <= issued || (exact && got != issued+1) {
			h.Fatalf("key %d gets version %d after %d", key, got, issued)
		}
		h.entries = append(h.entries, holedEntry{key: key, version: r.Versions[i], at: r.AppendedAt.UnixMicro()})
	}
}

func (h *holed) awaitEvicted(id replication.EntryID) {
	h.await(fmt.Sprint("entry ", id, " has left the members"), func() bool {
		return !slices.ContainsFunc(h.members, func(n int) bool {
			p, hosted := h.on(n).engine.Progress(h.stream().ID)
			return !hosted || p.First() <= id
		})
	})
}

func (h *holed) evict() {
	h.alter(state.Options{Local: state.Retention{Age: time.Millisecond}})
	h.awaitEvicted(h.last())
	h.alter(state.Options{Local: state.Retention{Age: time.Hour}})
	h.elapse(time.Second)
}

func (h *holed) loseObject() {
	h.evict()
	h.loseObjectWith(h.anyEntry(h.first, h.last()))
}

func (h *holed) loseObjectWith(id replication.EntryID) {
	var lost object.Span
	if h.entries[id].lost {
		return
	}
	h.world.withStore(func(s *objectStore) {
		deletes := h.random.IntN(2) == 0
		for _, b := range s.shared {
			if _, n, ok := b.maybeEntries(); ok && strings.Contains(b.address, "/entries/") && n.First <= id && id <= n.Last {
				lost, b.data = object.Span{First: max(n.First, h.first), Last: n.Last}, make([]byte, n.Size)
				if deletes {
					b.data = nil
				}
			}
		}
	})
	h.abandon(lost)
}

func (h *holed) loseOnMembers() {
	h.elapse(3 * time.Second) // an upload that is under way would save the entries
	from := max(h.first, h.stream().Extent().Last.ID+1)
	if from >= h.last() {
		return
	}
	first := h.anyEntry(from, h.last()-1)
	lost := object.Span{First: first, Last: h.anyEntry(first, h.last()-1)}
	for _, n := range h.members {
		h.host(n).running().disk.Store.Lose(h.stream().ID, lost.First, lost.Last)
	}
	h.abandon(lost)
}

func (h *holed) wantRefused(node int, entries object.Span) {
	if err := h.on(node).process.archive.Abandon(h.withTimeout(), h.stream(), entries, true); engine.KindOf(err) != engine.KindInvalid {
		h.Fatalf("abandoning %v: %v", entries, err)
	}
}

// abandon gives up some lost entries, and demands that neither more nor fewer can be given up.
func (h *holed) abandon(lost object.Span) {
	h.elapse(time.Second)
	h.wantRefused(h.anyNode(), object.Span{First: lost.First + 1, Last: lost.Last})
	if lost.Last == h.last() || !h.entries[lost.Last+1].lost {
		h.wantRefused(h.anyNode(), object.Span{First: lost.First, Last: lost.Last + 1})
	}
	if err := h.on(h.anyNode()).process.archive.Abandon(h.withTimeout(), h.stream(), lost, false); err != nil {
		h.Fatalf("abandoning %v: %#v", lost, err)
	}
	for id := lost.First; id <= lost.Last; id++ {
		h.entries[id].lost = true
	}
	if !h.steady && h.random.IntN(3) == 0 {
		h.restart()
	}
	h.awaitEvicted(lost.Last)
	h.elapse(time.Second)
}

// restart may lose files of the index.
func (h *holed) restart() {
	n := h.anyNode()
	h.blind = h.blind || slices.Contains(h.members, n)
	h.crash(n)
	h.start(n)
	h.elapse(3 * time.Second)
}

func (h *holed) loseIndex() {
	h.blind = true
	h.crash(h.members...)
	for _, host := range h.hosts(h.members...) {
		host.files = nil
	}
	h.start(h.members...)
	h.elapse(5 * time.Second)
}

func (h *holed) moveArchive() {
	to := state.Location{URL: fmt.Sprint("store", h.world.newest().Archive().Newest)}
	h.must(h.on(1).process.archive.Set(h.Context(), to, archive.Departure{}))
	h.await("the archive has moved", func() bool { return len(h.world.newest().Archive().Locations) == 1 })
}

// moveMembers loses the index unless a member stays, from which the others copy it.
func (h *holed) moveMembers() {
	h.members, h.blind = h.random.Perm(holedNodes)[:len(h.members)], h.blind || len(h.members) == 1
	for i := range h.members {
		h.members[i]++
	}
	h.settleMembers()
}

func (h *holed) settleMembers() {
	settled := func() bool { return len(h.world.unsettled()) == 0 }
	h.await("the members have settled", settled)
	h.move(h.members...)
	h.elapse(3 * time.Second)
	h.await("the members have changed", settled)
}

func (h *holed) trim() {
	h.drain()
	h.first = h.anyEntry(h.first, (h.first+h.last())/2)
	_, err := h.on(h.anyNode()).trim(h.withTimeout(), "s", h.first)
	h.must(err)
	h.elapse(time.Second)
}

// recover goes on with one of three members, or with the archive in place of the only one.
func (h *holed) recover() {
	gone, survivor := h.members[1:], h.members[0]
	if len(gone) == 0 {
		h.evict()
		gone, survivor = h.members, 1+survivor%holedNodes
	}
	h.blind = true
	h.crash(gone...)
	h.elapse(3 * time.Second)
	_, err := h.on(survivor).catalog.Statements.RecoverStream(h.withTimeout(), h.stream(), idsOf(h.hosts(survivor)))
	h.must(err)
	h.elapse(3 * time.Second)
	h.start(gone...)
	h.elapse(3 * time.Second)
	h.settleMembers()
}

// work finishes up to n entries.
func (h *holed) work(n int) {
	for c := (&crew{h.client(), h.workers}); n > 0; n-- {
		got := c.receive(0, time.Second)
		if got == nil {
			return
		}
		c.settle(0, dispatch.Settlement{Verb: dispatch.Ack, Receipts: got})
		if h.entries[got[0].Entry].worked {
			h.Fatalf("entry %d is delivered twice", got[0].Entry)
		}
		h.entries[got[0].Entry].worked = true
	}
}

func (h *holed) drain() {
	h.work(len(h.entries))
	if i := slices.IndexFunc(h.entries[1:], func(e holedEntry) bool { return !e.worked && !e.lost }); i >= 0 {
		h.Fatalf("no worker gets entry %d", i+1)
	}
}

// check reads by id, by key and by time, and audits the archive.
func (h *holed) check() {
	on, d, ctx := h.on(h.anyNode()), h.stream(), h.withTimeout()
	all := engine.ReadRequest{Stream: d.ID, Config: d.Config, From: h.first, To: h.last()}
	for id := h.first; id <= h.last(); id++ {
		req, key := all, h.entries[id].key
		req.From, req.To, req.Descending = id, min(h.last(), h.anyEntry(id, id+3)), id%2 == 0
		found, err := collect(ctx, 0)(on.engine.Read(ctx, req))
		h.compare(req, found, err, func(holedEntry) bool { return true })
		found, err = collect(ctx, 0)(on.process.keys.Read(ctx, keys.Request{ReadRequest: req, Keys: [][]byte{fmt.Append(nil, key)}}))
		h.compare(req, found, err, func(e holedEntry) bool { return e.key == key || (e.lost && h.blind && err != nil) })

		if at := h.entries[id].at; id == h.first || h.entries[id-1].at < at {
			first, err := on.engine.FirstSince(ctx, all, at)
			atRange := errors.Is(err, engine.ErrAbandoned) && (h.entries[id].lost || h.entries[id-1].lost)
			if !atRange && (err != nil || first != id) {
				h.Fatalf("the time of entry %d leads to entry %d: %v", id, first, err)
			}
		}
	}
	audit, err := on.process.archive.Audit(ctx, d.ID)
	h.must(err)
	for run, more := (archive.Run{}), true; more; {
		run, more, err = audit.Next(ctx)
		h.must(cmp.Or(err, run.Damage))
	}
	h.await("no node has a finding", func() bool {
		return !slices.ContainsFunc(h.world.processes(), func(p *process) bool { return len(p.archive.Findings.List()) > 0 })
	})
}

// compare demands that a read has returned all wanted entries, or has failed because one of them is abandoned.
func (h *holed) compare(req engine.ReadRequest, found []replication.Entry, err error, wanted func(holedEntry) bool) {
	h.Helper()
	count, fails := 0, false
	for _, e := range h.entries[req.From : req.To+1] {
		if wanted(e) {
			count, fails = count+1, fails || e.lost
		}
	}
	if fails != errors.Is(err, engine.ErrAbandoned) || (!fails && (err != nil || len(found) != count)) {
		h.Fatalf("a read of %d to %d returns %v of %+v: %v", req.From, req.To, found, h.entries[req.From:req.To+1], err)
	}
}
