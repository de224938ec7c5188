package sim

import (
	"cmp"
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/cut"
	"github.com/walle-log/walle/replication"
)

// isolation is the consistency level with which a transaction asks where its streams end.
type isolation int

const (
	serializable isolation = iota
	linearizableRead
	recentRead // the only level that accepts pins which may show different times
	repeatableRead
	isolations // the number of isolation levels
)

// transaction pins streams as package pgfront/reading does. A pin is a snapshot of one stream, and a cut makes the pins
// of several streams show the same point in time.
type transaction struct {
	*session
	level      isolation
	cut        *cut.Cut
	pins       []*engine.Pin
	unanswered bool // a request for a stream's end has reached no majority
	doubted    bool // it has accepted pins that may show different times
}

func newTransaction(s *session, level isolation) *transaction {
	t := &transaction{session: s, level: level}
	t.cut = cut.New(s.engine.Pins, t.ask)
	return t
}

// pin adds streams to the transaction's cut. It returns an error if a real transaction would fail.
func (t *transaction) pin(ctx context.Context, streams []state.Desc) error {
	for attempts := (cut.Attempts{}); ; {
		t.cut.Begin()
		added, err := t.take(ctx, streams)
		if err != nil {
			return err
		}
		unfit := t.cut.Fit(ctx, added, func(*engine.Pin) replication.EntryID { return 0 })
		if unfit == nil || (cut.DoubtOf(unfit) != "" && t.level == recentRead) {
			t.keep(added, unfit)
			return ctx.Err()
		}
		if !attempts.AwaitNext(ctx, t.cut, unfit) {
			return unfit
		}
	}
}

// take pins streams as they are now.
func (t *transaction) take(ctx context.Context, streams []state.Desc) (added []*engine.Pin, _ error) {
	for _, d := range streams {
		added = append(added, t.engine.Pins.Begin(d.ID, d.Config))
		if _, err := t.catalog.AwaitRecovered(ctx, d); err != nil {
			return nil, err
		}
	}
	ends, err := t.ask(ctx, added)
	for i, end := range ends {
		t.engine.Pins.Fix(added[i], end)
	}
	return added, err
}

func (t *transaction) keep(added []*engine.Pin, doubt error) {
	t.doubted, t.unanswered = t.doubted || doubt != nil, t.unanswered || engine.KindOf(doubt) == engine.KindNoQuorum
	for _, pin := range added {
		t.doubted = t.doubted || !pin.Confirmed
		t.cut.Keep(pin)
	}
	t.pins = append(t.pins, added...)
}

func (t *transaction) ask(ctx context.Context, pins []*engine.Pin) ([]engine.End, error) {
	var streams []state.Desc
	for _, pin := range pins {
		d, ok := t.catalog.Snapshot().StreamByID(pin.Stream)
		if !ok {
			return nil, noStream("read", "")
		}
		streams = append(streams, d)
	}
	ends, err := t.ends(ctx, streams)
	for _, end := range ends {
		t.unanswered = t.unanswered || !end.Confirmed
	}
	return ends, err
}

func (t *transaction) ends(ctx context.Context, streams []state.Desc) ([]engine.End, error) {
	switch t.level {
	case linearizableRead:
		return t.catalog.Names.Ends(ctx, engine.Linearizable, streams...)
	case recentRead:
		return t.catalog.Names.Ends(ctx, engine.Nearby, streams...)
	case repeatableRead:
		return t.catalog.Names.Ends(ctx, engine.Fresh, streams...)
	}
	var targets []engine.Target
	for _, d := range streams {
		targets = append(targets, engine.Target{Stream: d.ID, Config: d.Config})
	}
	ends, errs := engine.AwaitAll(ctx, t.engine.Ends.Ask(engine.Linearizable, targets...))
	return ends, cmp.Or(errs...)
}
