package cut

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/clock"
	"github.com/walle-log/walle/replication"
)

// event is an append or a trim. It is dated when it begins, and takes effect when it ends.
type event struct {
	stream       int
	trim         bool
	entry        replication.EntryID // that it appends, or the last that it trims
	began, ended int64
}

// world has three streams that change at any step of a reader. It implements Streams.
type world struct {
	chance  *rand.Rand // nil if nothing happens by itself
	now     int64
	skew    int64
	ahead   [3]int64 // of each writer's clock
	bounds  [3]engine.Bounds
	running [3]*event
	events  []event // that have ended

	trimmed, complete int64 // see Known
	erases, expires   bool  // what trims do, and whether a retention makes them
}

func newWorld() *world {
	return &world{now: 1000, bounds: [3]engine.Bounds{{First: 1}, {First: 1}, {First: 1}}}
}

// step ends the running event of a stream, or begins one.
func (w *world) step(stream int, trim bool) {
	w.now++
	e, b := w.running[stream], &w.bounds[stream]
	switch {
	case e == nil && trim && b.First <= b.Commit:
		w.running[stream] = &event{stream: stream, trim: true, entry: b.First, began: w.now}
		return
	case e == nil:
		w.running[stream] = &event{stream: stream, entry: b.Commit + 1, began: w.now}
		return
	case e.trim:
		b.First++
	default:
		b.Commit++
	}
	e.ended = w.now
	w.events, w.running[stream] = append(w.events, *e), nil
}

func (w *world) append(streams ...int) {
	for _, s := range streams {
		w.step(s, false)
		w.step(s, false)
	}
}

func (w *world) stir() {
	for w.chance != nil && w.chance.IntN(5) > 0 {
		w.step(w.chance.IntN(3), w.chance.IntN(3) == 0)
	}
}

func (w *world) Clocks() (int64, clock.Skew) {
	return w.now, clock.Skew{Left: time.Duration(w.skew) * time.Microsecond}
}

func (w *world) LeadAt(_ context.Context, p *engine.Pin, _ int64) int64 { return w.ahead[p.Stream] }

func (w *world) CompareClock(context.Context) {}

func (w *world) IsExpired(context.Context, *engine.Pin, replication.EntryID) bool { return w.expires }

func (w *world) TimeOf(_ context.Context, p *engine.Pin, id replication.EntryID) (int64, error) {
	if w.erases && id < w.bounds[p.Stream].First {
		return 0, &engine.Error{Kind: engine.KindTrimmed}
	}
	i := slices.IndexFunc(w.events, func(e event) bool { return e.stream == int(p.Stream) && !e.trim && e.entry == id })
	return w.events[i].began + w.ahead[p.Stream], nil
}

func (w *world) LastUntil(ctx context.Context, p *engine.Pin, after replication.EntryID, wall int64) (replication.EntryID, error) {
	for ; after < p.Commit; after++ {
		if at, _ := w.TimeOf(ctx, p, after+1); at > wall {
			break
		}
	}
	return after, nil
}

func (w *world) FirstAt(_ context.Context, p *engine.Pin, wall int64) (first replication.EntryID, _ bool) {
	for _, e := range w.events {
		if e.stream == int(p.Stream) && e.trim && e.ended <= wall {
			first = e.entry
		}
	}
	return first + 1, true
}

func (w *world) Known(*engine.Pin) (trimmed, complete int64) { return w.trimmed, w.complete }

func (w *world) ask(_ context.Context, pins []*engine.Pin) (ends []engine.End, _ error) {
	for _, p := range pins {
		w.stir()
		ends = append(ends, engine.End{Bounds: w.bounds[p.Stream], Confirmed: true})
	}
	return ends, nil
}

func (w *world) pin(c *Cut, least replication.EntryID, streams ...int) (sure bool) {
	return w.fit(c, least, streams...) == nil
}

func (w *world) fit(c *Cut, least replication.EntryID, streams ...int) error {
	c.Begin()
	var added []*engine.Pin
	for _, s := range streams {
		w.stir()
		added = append(added, &engine.Pin{Stream: replication.StreamID(s), End: engine.End{Bounds: w.bounds[s], Confirmed: true}})
	}
	err := c.Fit(context.Background(), added, func(*engine.Pin) replication.EntryID { return least })
	for _, p := range added {
		c.Keep(p)
	}
	return err
}

// C1 to C3, for every way in which a transaction can come to its streams.
func TestCutsShowStates(t *testing.T) {
	failures := 0
	for seed := range uint64(20000) {
		w := newWorld()
		w.append(0, 1, 2, 0, 1, 2)
		w.chance, w.expires = rand.New(rand.NewPCG(seed, 0)), seed >= 10000
		w.stir()
		c, began := New(w, w.ask), w.now
		var err error
		for _, streams := range [][][]int{{{0, 1, 2}}, {{0}, {1, 2}}, {{0, 1}, {2}}, {{0}, {1}, {2}}}[seed%4] {
			err = worse(err, w.fit(c, 0, streams...))
		}
		switch {
		case err == nil:
			w.check(t, seed, c, began)
		case w.expires || DoubtOf(err) != "":
			t.Fatalf("seed %d: %v", seed, err)
		default:
			failures++
		}
	}
	if failures > 1500 { // they come from trims during a question, which are far more frequent here than in life
		t.Errorf("%d cuts have failed", failures)
	}
}

// Erased entries fail a cut unless they had expired, even if another stream is in doubt.
func TestErased(t *testing.T) {
	for expires, want := range map[bool]error{false: TrimError{2}, true: Ahead} {
		w := newWorld()
		w.erases, w.expires, w.ahead[1] = true, expires, 2*maxAhead
		c := New(w, w.ask)
		w.append(0, 1, 2, 2)
		w.pin(c, 0, 0)
		w.append(0, 2)
		w.step(2, true)
		w.step(2, true)
		if err := w.fit(c, 0, 1, 2); err != want || c.pins[2].Bounds != (engine.Bounds{First: 2, Commit: 2}) {
			t.Errorf("expired %v: %v, %v", expires, c.pins[2].Bounds, err)
		}
	}
}

// Any number of streams is cut, and the questions stop growing with it.
func TestManyStreams(t *testing.T) {
	w, asked := newWorld(), 0
	c := New(w, func(ctx context.Context, pins []*engine.Pin) ([]engine.End, error) {
		asked += len(pins)
		return w.ask(ctx, pins)
	})
	w.append(0, 1)
	for range 200 {
		w.pin(c, 0, 0)
	}
	w.append(0, 1)
	if err := w.fit(c, 0, 1); err != nil || c.pins[200].Commit != 1 || asked > maxEarlier*maxEarlier {
		t.Errorf("after %d questions, the last stream ends at %d: %v", asked, c.pins[200].Commit, err)
	}
}

// A date that was ahead at the first read must neither move the cut nor hide acknowledged entries, even once it has passed.
func TestAheadAtFirstRead(t *testing.T) {
	for stream, want := range []struct {
		end   replication.EntryID
		doubt error
	}{{1, nil}, {2, Ahead}} {
		w := newWorld()
		w.ahead[stream] = 2 * maxAhead
		c := New(w, w.ask)
		w.append(0, 1)
		w.pin(c, 0, 0)
		w.append(0, 1)
		w.now += 3 * maxAhead
		if err := w.fit(c, 0, 1); err != want.doubt || c.pins[1].Commit != want.end {
			t.Errorf("stream %d was ahead, and the later one ends at %d: %v", stream, c.pins[1].Commit, err)
		}
	}
}

// Where time cannot decide, a stream that is read later keeps its doubtful entries, and the cut says so.
func TestDoubt(t *testing.T) {
	for name, c := range map[string]struct {
		skew        int64
		ahead       [3]int64
		least, want replication.EntryID
		doubt       error
	}{
		"good clocks":            {want: 1},
		"a small difference":     {skew: 2, want: 1},
		"a large difference":     {skew: 50, want: 2, doubt: Clocks},
		"the first one is ahead": {ahead: [3]int64{2 * maxAhead}, want: 1},
		"the later one is ahead": {ahead: [3]int64{0, 2 * maxAhead}, want: 2, doubt: Ahead},
		"a claim needs the end":  {least: 2, want: 2, doubt: Claimed},
	} {
		w := newWorld()
		w.skew, w.ahead = c.skew, c.ahead
		cut := New(w, w.ask)
		w.append(0, 1, 2, 2)
		w.pin(cut, 0, 0)
		w.append(2, 2, 0, 1)
		if err := w.fit(cut, c.least, 1); err != c.doubt || cut.pins[1].Commit != c.want {
			t.Errorf("%s: the stream ends at %d: %v", name, cut.pins[1].Commit, err)
		}
	}
}

// A claim moves a pin to a later time. It may be read only if the other pins are complete at that time.
func TestAdvance(t *testing.T) {
	for name, c := range map[string]struct {
		appends []int
		want    error
	}{
		"only the claimed stream has grown": {appends: []int{1}},
		"the other one has grown later":     {appends: []int{1, 0}},
		"the other one has grown before":    {appends: []int{0, 1}, want: Claimed},
	} {
		w := newWorld()
		cut := New(w, w.ask)
		w.append(0, 1)
		w.pin(cut, 0, 0, 1)
		w.append(c.appends...)
		if err := cut.Advance(t.Context(), reaching(cut.pins[1], 2)); err != c.want {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A stream that is dated ahead must not make a statement chase the ends of the others.
func TestAheadHasNoSay(t *testing.T) {
	w, questions := newWorld(), 0
	w.ahead[0] = 2 * maxAhead
	w.append(0, 1)
	c := New(w, func(ctx context.Context, pins []*engine.Pin) ([]engine.End, error) {
		questions++
		w.append(1)
		return w.ask(ctx, pins)
	})
	if sure := w.pin(c, 0, 0, 1); !sure || questions != 2+3 || c.pins[0].Commit != 1 {
		t.Errorf("after %d questions, sure is %v and the stream ends at %d", questions, sure, c.pins[0].Commit)
	}
}

// A clock that is a little ahead puts the cut into the future. An order and its payment can then fall between two answers
// to one question, and only the next question finds the order.
func TestAsksUntilNothingIsNew(t *testing.T) {
	w, questions := newWorld(), 0
	w.ahead[2] = 100
	w.append(2)
	c := New(w, func(ctx context.Context, pins []*engine.Pin) ([]engine.End, error) {
		orders, _ := w.ask(ctx, pins[:1])
		questions++
		if questions <= 3 {
			w.append(0, 1)
		}
		others, err := w.ask(ctx, pins[1:])
		return append(orders, others...), err
	})
	if sure := w.pin(c, 0, 0, 1, 2); !sure || c.pins[0].Commit != c.pins[1].Commit {
		t.Errorf("%d orders and %d payments, and sure is %v", c.pins[0].Commit, c.pins[1].Commit, sure)
	}
}

// check fails unless a cut of all streams keeps C1 to C3.
func (w *world) check(t *testing.T, seed uint64, c *Cut, began int64) {
	shows := func(e event) bool {
		return e.entry <= c.pins[e.stream].Commit && (!e.trim || e.entry < c.pins[e.stream].First)
	}
	for _, e := range w.events {
		isEffect := func(later event) bool {
			expired := w.expires && later.entry < c.pins[later.stream].First
			return shows(later) && e.ended < later.began && !(e.trim && later.trim) && !expired
		}
		if !shows(e) && (e.ended <= began || slices.ContainsFunc(w.events, isEffect)) {
			t.Fatalf("seed %d: the cut %v %v %v lacks %+v of\n%v", seed, c.pins[0].Bounds, c.pins[1].Bounds, c.pins[2].Bounds, e, w.events)
		}
	}
}

// With useless clocks, a statement must still find a state that has existed whenever it says so.
func TestStandstill(t *testing.T) {
	const seeds = 3000
	found := 0
	for seed := range uint64(seeds) {
		w := newWorld()
		w.ahead = [3]int64{2 * maxAhead, 3 * maxAhead, 4 * maxAhead}
		w.append(slices.Repeat([]int{0, 1, 2}, 9)...)
		w.chance = rand.New(rand.NewPCG(seed, 0))
		if c, began := New(w, w.ask), w.now; w.pin(c, 0, 0, 1, 2) {
			found++
			w.check(t, seed, c, began)
		}
	}
	if found == 0 || found == seeds {
		t.Errorf("%d of %d cuts are sure", found, seeds)
	}
}

// Unconfirmed pins fit together only if a majority has answered after their last change, which is dated 1003 here.
func TestQuiet(t *testing.T) {
	for _, c := range []struct {
		skew, trimmed, complete int64
		want                    bool
	}{{0, 0, 1010, true}, {0, 0, 1002, false}, {10, 0, 1010, false}, {0, 1020, 1010, false}} {
		w := newWorld()
		w.append(0, 1)
		w.skew, w.trimmed, w.complete = c.skew, c.trimmed, c.complete
		pins := []*engine.Pin{{Stream: 0, End: engine.End{Bounds: w.bounds[0]}}, {Stream: 1, End: engine.End{Bounds: w.bounds[1]}}}
		if New(w, nil).IsQuiet(t.Context(), pins) != c.want {
			t.Errorf("wrong result for %+v", c)
		}
	}
}
