package paging

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// restlessLog is a stream that may grow, be trimmed, or be recovered before each step of a reader, which is never told.
// It remembers the predecessor of each entry that it has ever had.
type restlessLog struct {
	chance  *rand.Rand
	keyed   bool // only every third entry is wanted
	calm    bool
	term    replication.Term
	first   replication.EntryID
	entries []Position // by id, beginning with the zero position
	parent  map[Position]Position
}

func (l *restlessLog) commit() replication.EntryID { return replication.EntryID(len(l.entries) - 1) }

func (l *restlessLog) grow() {
	for range 1 + l.chance.IntN(6) {
		next := Position{Entry: l.commit() + 1, Term: l.term}
		l.parent[next], l.entries = l.entries[l.commit()], append(l.entries, next)
	}
}

// disturb spares recovered entries from trims: nothing can tell the history of a position whose entry is gone.
func (l *restlessLog) disturb() {
	switch n := l.chance.IntN(20); {
	case l.calm:
	case n < 4:
		l.grow()
	case n == 4:
		l.term++
	case n == 5:
		l.first = min(l.first+2, trimmable, l.commit()+1)
	case n == 6 && l.commit() > trimmable:
		l.term, l.entries = l.term+1, l.entries[:max(trimmable+1, len(l.entries)-l.chance.IntN(8))]
		l.grow()
	}
}

const trimmable = 5

func (l *restlessLog) wants(id replication.EntryID) bool { return !l.keyed || id%3 == 0 }

func (l *restlessLog) has(p Position) bool { return slices.Contains(l.entries, p) }

func (l *restlessLog) Confirm(context.Context) (engine.Bounds, error) {
	l.disturb()
	return engine.Bounds{First: l.first, Commit: l.commit()}, nil
}

func (l *restlessLog) Await(_ context.Context, after replication.EntryID, _ time.Time) (replication.EntryID, error) {
	l.disturb()
	if l.chance.IntN(2) == 0 { // the node hears nothing
		return after, nil
	}
	return l.commit(), nil
}

func (l *restlessLog) TermAt(_ context.Context, id replication.EntryID) (replication.Term, error) {
	l.disturb()
	switch {
	case id < l.first:
		return 0, &engine.Error{Kind: engine.KindTrimmed, First: l.first}
	case id > l.commit():
		return 0, &engine.Error{Kind: engine.KindNoQuorum}
	}
	return l.entries[id].Term, nil
}

func (l *restlessLog) Scan(from, to replication.EntryID) (engine.Scanner, error) {
	return &restlessScan{log: l, entry: replication.Entry{ID: from - 1}, to: to}, nil
}

type restlessScan struct {
	log   *restlessLog
	entry replication.Entry
	to    replication.EntryID
	err   error
}

func (s *restlessScan) Next(ctx context.Context) bool {
	for s.err == nil && s.entry.ID < s.to {
		s.entry.ID++
		if s.entry.Term, s.err = s.log.TermAt(ctx, s.entry.ID); s.err == nil && s.log.wants(s.entry.ID) {
			return true
		}
	}
	return false
}

func (s *restlessScan) Entry() *replication.Entry   { return &s.entry }
func (s *restlessScan) Ahead() []replication.Entry  { return nil }
func (s *restlessScan) Commit() replication.EntryID { return s.to }
func (s *restlessScan) Err() error                  { return s.err }
func (s *restlessScan) Close() error                { return nil }

// checkStep fails unless to descends from from, and no wanted entry lies between them.
func (l *restlessLog) checkStep(from, to Position) error {
	between := to
	for between.Entry > from.Entry {
		if between.Term == 0 { // it is trimmed
			between = l.entries[between.Entry]
		}
		if between = l.parent[between]; between.Entry > from.Entry && l.wants(between.Entry) {
			return fmt.Errorf("entry %d is skipped between %v and %v", between.Entry, from, to)
		}
	}
	if between != from && from.Term != 0 {
		return fmt.Errorf("%v is of another history than %v", to, from)
	}
	return nil
}

// follow reads pages until it is refused. The last ones find the log calm, and have to reach its end.
func (l *restlessLog) follow(ctx context.Context, req Request) error {
	for round := range 1000 {
		l.calm, req.Checked = round > 20, req.Checked && round < 20
		acknowledged, term := l.commit(), l.term
		page, err := Open(ctx, l, req)
		if _, diverged := err.(Diverged); diverged && l.has(req.After) {
			return fmt.Errorf("%v is in the log: %w", req.After, err)
		} else if diverged || (engine.KindOf(err) == engine.KindTrimmed && req.After.Entry+1 < l.first) {
			return nil
		} else if err != nil {
			continue
		}
		for page.Next(ctx) {
			got := Position{Entry: page.Entry().ID, Term: page.Entry().Term}
			if err := l.checkStep(req.After, got); err != nil {
				return err
			}
			req.After = got
		}
		if err := l.checkStep(req.After, page.Position()); err != nil {
			return err
		}
		req.After, req.Checked = page.Position(), page.Err() == nil && req.Wait > 0
		if page.AtEnd() && term == l.term && req.After.Entry < acknowledged {
			return fmt.Errorf("the end is at %v, before entry %d", req.After, acknowledged)
		}
		if page.AtEnd() && l.calm {
			return l.checkStep(req.After, l.entries[l.commit()])
		}
	}
	return fmt.Errorf("the reader is stuck at %v", req.After)
}

// TestRestlessLog fails if a reader skips an entry, crosses into another history, is refused without a reason, or is told
// of an end that is none.
func TestRestlessLog(t *testing.T) {
	for seed := range uint64(5000) {
		chance := rand.New(rand.NewPCG(seed, 0))
		req := Request{Selection: Selection(seed % 2), Until: math.MaxInt64, MaxBytes: 1 + chance.Int64N(9), EntryBytes: 1}
		if chance.IntN(3) > 0 {
			req.Wait, req.Continuous = time.Second, chance.IntN(2) == 0
		}
		l := &restlessLog{chance: chance, keyed: req.Selection == SomeKeys, term: 1, first: 1,
			entries: []Position{{}}, parent: make(map[Position]Position)}
		if err := l.follow(t.Context(), req); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// silentLog is an empty stream whose node reaches a majority until cutOff.
type silentLog struct {
	Log
	cutOff time.Time
}

func (l silentLog) Confirm(context.Context) (engine.Bounds, error) {
	if time.Now().After(l.cutOff) {
		return engine.Bounds{}, &engine.Error{Kind: engine.KindNoQuorum}
	}
	return engine.Bounds{First: 1}, nil
}

func (silentLog) Await(_ context.Context, after replication.EntryID, deadline time.Time) (replication.EntryID, error) {
	<-time.After(time.Until(deadline))
	return after, nil
}

// TestLongWait fails if a wait ends early without a reason, or goes on although its node is cut off.
func TestLongWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for reachable, want := range map[time.Duration]time.Duration{time.Minute: time.Minute + maxSilence, time.Hour: time.Hour} {
			began := time.Now()
			page, err := Open(t.Context(), silentLog{cutOff: began.Add(reachable)}, Request{Until: 1, MaxBytes: 1, Wait: time.Hour})
			if err != nil {
				t.Fatal(err)
			}
			if page.Next(t.Context()) || time.Since(began) != want || page.AtEnd() != (want == time.Hour) {
				t.Errorf("with a majority for %v, the wait took %v and ended with %v", reachable, time.Since(began), page.Err())
			}
		}
	})
}

// TestPositionText fails if a position changes on its way through a client, or a malformed one is accepted.
func TestPositionText(t *testing.T) {
	want := Position{math.MaxInt64, 2, math.MinInt64}
	if got, ok := MaybePosition(want.String()); !ok || got != want {
		t.Errorf("%v has become %v", want, got)
	}
	for _, text := range []string{"", "1:2", "-1:2:3", "1:-2:3", "9223372036854775808", "1:2:3:4", "1:2:3\n"} {
		if _, ok := MaybePosition(text); ok {
			t.Errorf("%q is accepted", text)
		}
	}
}
