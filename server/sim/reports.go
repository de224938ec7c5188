package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// hasReports reports whether a run has a reporter, a client that reads several streams in one transaction. Such a run
// also has a shop, a client that appends and trims quickly so that the reporter's transactions meet changes.
func (w *world) hasReports() bool { return w.options.Seed%3 == 2 }

// The numbers of these clients are above all others.
const shopClient, reportClient = 90, 91

func (w *world) startReports() {
	if !w.hasReports() {
		return
	}
	shop := &client{world: w, number: shopClient, random: w.chance(forClients, shopClient), timeout: time.Second}
	w.reporter = &reporter{world: w, random: w.chance(forClients, reportClient)}
	w.calls.start("the reporter", w.reporter.run)
	w.calls.start("the shop", func() {
		for ; !w.stopping(); w.idle(about(shop.random, 30*w.weights.think)) {
			if p := w.hosts[shop.random.IntN(len(w.hosts))].running(); p != nil {
				shop.with(p, names[0], func(c *client) { c.sell(6) })
			}
		}
	})
}

// sell appends to two streams in turn, and trims them, without a pause.
func (c *client) sell(steps int) {
	for step := 0; step < steps && c.session.process.serving.Err() == nil && !c.world.stopping(); step++ {
		c.name = names[step%min(2, c.world.weights.names)]
		d, ok := c.session.catalog.Snapshot().Stream(c.name)
		if !ok || d.Shared {
			continue
		}
		if c.session.claims.Get(d.ID) == nil {
			c.claimBy(engine.Force)
		}
		var told sync.WaitGroup
		s := &statement{verb: insert, name: c.name, payloads: 1 + c.random.IntN(2)}
		c.begin(s, &told)
		told.Wait()
		if s.outcome == done && !c.world.weights.consumed && !c.world.weights.worked && c.random.IntN(3) == 0 {
			c.trimTo(s.first)
		}
	}
}

// reporter is a client that pins streams as a transaction does, all at once or one after another, and reads them
// later. A pin fixes the range of entries that the transaction sees in a stream.
type reporter struct {
	world   *world
	random  *rand.Rand
	reports []report // the reports that must show a consistent state
}

// report is what a transaction has seen.
type report struct {
	node         string
	began, ended time.Duration // when the pinning began and ended
	streams      []state.Desc
	bounds       []engine.Bounds
}

func (r *reporter) run() {
	w := r.world
	for ; !w.stopping(); time.Sleep(about(r.random, w.weights.think)) {
		if p := w.hosts[r.random.IntN(len(w.hosts))].running(); p != nil && p.connect() {
			_ = r.act(p) // reads may fail during faults
			p.sessions.Done()
		}
	}
}

func (r *reporter) act(p *process) error {
	ctx, cancel := context.WithTimeout(p.serving, 5*time.Second)
	defer cancel()
	t := newTransaction(newSession(p), isolation(r.random.IntN(int(isolations))))
	r.world.spreads.sample(r.world)
	seen := report{node: p.String(), began: r.world.now()}
	for _, i := range r.random.Perm(r.world.weights.names)[:1+r.random.IntN(r.world.weights.names)] {
		if d, ok := t.catalog.Snapshot().Stream(names[i]); ok {
			seen.streams = append(seen.streams, d)
		}
	}
	for some := range slices.Chunk(seen.streams, 1+r.random.IntN(3)) {
		if err := t.pin(ctx, some); err != nil {
			return err
		}
		r.world.spreads.sample(r.world)
		seen.ended = r.world.now()
		time.Sleep(about(r.random, 2*r.world.weights.think))
	}
	for _, pin := range t.pins {
		if err := r.scan(ctx, t.session, pin); err != nil {
			return err
		}
		seen.bounds = append(seen.bounds, pin.Bounds)
	}
	// Only a recentRead may be inconsistent, and only if no majority said where a stream ends, or the clocks really
	// differ.
	excused := t.level == recentRead && t.doubted && (t.unanswered || r.world.weights.offsets != nil)
	if !excused && p.over.Err() == nil {
		if r.world.weights.offsets != nil {
			r.world.count("report with clocks that differ")
		}
		r.reports = append(r.reports, seen)
	}
	return nil
}

// scan reads through a pin, with a pause after the first entry. It must get exactly the pinned entries, all of one history.
func (r *reporter) scan(ctx context.Context, s *session, pin *engine.Pin) error {
	req := engine.ReadRequest{Stream: pin.Stream, Config: pin.Config, Pin: pin, Few: 1, Descending: r.random.IntN(2) == 0}
	scan, err := s.engine.Read(ctx, req)
	if err != nil {
		return err
	}
	defer scan.Close()
	var entries []replication.Entry
	for scan.Next(ctx) {
		entries = append(entries, *scan.Entry())
		if len(entries) == 1 {
			time.Sleep(about(r.random, 2*r.world.weights.think))
		}
	}
	if scan.Err() != nil || s.process.over.Err() != nil {
		return scan.Err()
	}
	if req.Descending {
		slices.Reverse(entries)
	}
	if known, _ := s.engine.Known(pin.Stream); known.First > pin.First {
		r.world.count("trim under a reader")
	}
	if !isWhole(entries, pin.Bounds) {
		r.world.fail(statesExisted, "%s has pinned %v of stream %d, and reads %v", s.process, pin.Bounds, pin.Stream, entries)
	}
	return nil
}
