package sim

import (
	"cmp"
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/cut"
	"github.com/walle-log/walle/replication"
)

// isolation is how a transaction asks for the ends of its streams.
type isolation int

const (
	serializable isolation = iota
	linearizableRead
	readCommitted // or the first statement of a recent transaction
	repeatableRead
	isolations // their number
)

// transaction pins streams as package reading does.
type transaction struct {
	*session
	level      isolation
	cut        *cut.Cut
	pins       []*engine.Pin
	unanswered bool // some question has found no majority
	doubted    bool // its client would have got a warning
}

func newTransaction(s *session, level isolation) *transaction {
	t := &transaction{session: s, level: level}
	t.cut = cut.New(s.engine.Pins, t.ask)
	return t
}

// pin returns an error where the transaction would fail.
func (t *transaction) pin(ctx context.Context, streams []state.Desc) error {
	t.cut.Begin()
	var added []*engine.Pin
	for _, d := range streams {
		added = append(added, t.engine.Pins.Begin(d.ID, d.Config))
		if _, err := t.catalog.AwaitRecovered(ctx, d); err != nil {
			return err
		}
	}
	ends, err := t.ask(ctx, added)
	if err != nil {
		return err
	}
	for i, pin := range added {
		t.engine.Pins.Fix(pin, ends[i])
		t.doubted = t.doubted || !pin.Confirmed
	}
	err = t.cut.Fit(ctx, added, func(*engine.Pin) replication.EntryID { return 0 })
	if err != nil && cut.DoubtOf(err) == "" {
		return err
	}
	t.doubted, t.unanswered = t.doubted || err != nil, t.unanswered || engine.KindOf(err) == engine.KindNoQuorum
	for _, pin := range added {
		t.cut.Keep(pin)
	}
	t.pins = append(t.pins, added...)
	return ctx.Err()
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
	case readCommitted:
		return t.catalog.Names.Ends(ctx, engine.Fresh, streams...)
	case repeatableRead:
		return t.catalog.Names.Ends(ctx, engine.FreshAnywhere, streams...)
	}
	var targets []engine.Target
	for _, d := range streams {
		targets = append(targets, engine.Target{Stream: d.ID, Config: d.Config})
	}
	ends, errs := engine.AwaitAll(ctx, t.engine.Ends.Ask(engine.Linearizable, targets...))
	return ends, cmp.Or(errs...)
}
