package sim

import (
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/sequencer"
)

// withTable runs a script on three nodes with the table "s", whose sequencer n1 has handed out the numbers up to 100,
// and has reserved more.
func withTable(t *testing.T, script func(*scene)) {
	with := calm(3, equal)
	with.shared, with.keyed = true, true
	stageScene(t, with, func(s *scene) {
		_, _, err := s.on(1).catalog.Statements.CreateStream(s.Context(), s.world.share(state.CreateRequest{Name: "s", Schema: s.world.schema()}, 0))
		s.must(err)
		for want := int64(1); want <= 100; want++ {
			s.wantNumber(1+int(want-1)%3, want)
		}
		script(s)
	})
}

func (s *scene) tryDraw(n int) (int64, error) {
	before, err := s.host(n).running().shared().Draw(s.withTimeout(), sequencer.Request{Stream: s.stream().ID, Name: "s", Timeout: 20 * time.Second}, 1)
	return before + 1, err
}

func (s *scene) wantNumber(n int, want int64) {
	s.Helper()
	if got, err := s.tryDraw(n); got != want || err != nil {
		s.Fatalf("n%d draws %d (%v), want %d", n, got, err, want)
	}
}

// insertNumber appends a row that gives its own number, and was made with the columns of d.
func (s *scene) insertNumber(d state.Desc, number int) error {
	done := make(chan error, 1)
	req := sequencer.Request{Stream: d.ID, Name: "s", Rows: [][]byte{sharedRow(d.Schema, payload{statement: number}, 0)},
		Planned: sequencer.PlannedAt(time.Now().Add(-time.Minute), d.Schema)}
	s.must(s.host(1).running().shared().NewSession().Append(s.Context(), req, func(r sequencer.Result) { done <- r.Err }))
	return <-done
}

// A new sequencer begins above the block of the old one, which must not hand out the rest of it.
func TestCounterFailsOver(t *testing.T) {
	withTable(t, func(s *scene) {
		reserved, mend := s.stream().Counted.Last, cutOff(s.host(1))
		s.wantNumber(2, reserved+1)
		if number, err := s.tryDraw(1); err == nil {
			s.Errorf("the former sequencer hands out %d", number)
		}
		mend()
		s.wantNumber(1, reserved+2)
	})
}

// A quiet table goes on with its block, unless another node has drawn, or its own has forgotten the position.
func TestCounterOutlastsClaim(t *testing.T) {
	withTable(t, func(s *scene) {
		const idle = 35 * time.Second
		block := s.stream().Counted
		s.elapse(idle)
		s.wantNumber(1, 101)
		if now := s.stream().Counted; now != block {
			s.Errorf("the block %+v has become %+v", block, now)
		}
		for _, n := range []int{2, 1} {
			s.elapse(idle)
			s.wantNumber(n, s.stream().Counted.Last+1)
		}
		s.crash(1)
		s.start(1)
		s.elapse(5 * time.Second)
		s.wantNumber(1, s.stream().Counted.Last+1)
	})
}

func (s *scene) wantLastDrawn(n int, want int64) {
	s.Helper()
	req := sequencer.Request{Stream: s.stream().ID, Name: "s", Timeout: 20 * time.Second}
	if got, err := s.host(n).running().shared().LastDrawn(s.withTimeout(), req); got != want || err != nil {
		s.Fatalf("n%d finds the counter at %d (%v), want %d", n, got, err, want)
	}
}

// To read the counter of an idle table starts no sequencer. The answer covers what any node has drawn, or else there is none.
func TestCounterIsReadWithoutClaim(t *testing.T) {
	withTable(t, func(s *scene) {
		const idle = 35 * time.Second
		s.wantLastDrawn(2, 100)
		s.elapse(idle)
		d := s.stream()
		s.wantLastDrawn(1, 100)
		s.wantLastDrawn(2, d.Counted.Last)
		if e, _ := s.host(1).running().parts(); !e.Status.IsVacant(s.withTimeout(), d.ID, d.Config) {
			s.Error("a read has claimed the table")
		}
		s.wantNumber(2, d.Counted.Last+1)
		s.elapse(idle)
		s.wantLastDrawn(1, s.stream().Counted.Last)
		s.wantLastDrawn(2, d.Counted.Last+1)
		s.must(s.on(3).catalog.Statements.SetCounter(s.Context(), state.CounterSet{ID: d.ID, Value: 7, Called: true}))
		s.wantLastDrawn(2, 7)

		defer cutOff(s.host(1))()
		s.wantNumber(2, 8)
		if last, err := s.host(1).running().shared().LastDrawn(s.withTimeout(), sequencer.Request{Stream: d.ID, Name: "s"}); err == nil {
			s.Errorf("a node that is cut off finds the counter at %d", last)
		}
	})
}

// setval ends the block before it returns.
func TestCounterIsSet(t *testing.T) {
	withTable(t, func(s *scene) {
		for _, value := range []int64{5000, 7} {
			s.must(s.on(2).catalog.Statements.SetCounter(s.Context(), state.CounterSet{ID: s.stream().ID, Value: value}))
			s.wantNumber(1, value)
			s.wantNumber(3, value+1)
		}
	})
}

func TestCounterIsRecovered(t *testing.T) {
	for name, recoverOnFirst := range map[string]func(*scene){
		"stream": func(s *scene) {
			s.move(1, 2)
			s.elapse(10 * time.Second)
			s.crash(2)
			s.elapse(10 * time.Second)
			s.recoverFrom(1)
		},
		"catalog": func(s *scene) {
			s.crash(1, 2, 3)
			s.must(s.host(1).recoverCatalog(s.hosts(2, 3)))
			s.start(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withTable(t, func(s *scene) {
				for _, number := range []int{9999, 5000, 50} {
					s.must(s.insertNumber(s.stream(), number))
				}
				_, err := s.on(1).engine.Trim(s.Context(), engine.TrimRequest{Stream: s.stream().ID, Config: s.stream().Config, First: 2})
				s.must(err)
				s.elapse(time.Second)
				recoverOnFirst(s)
				s.elapse(35 * time.Second) // the table has no writer by then
				s.wantLastDrawn(1, 5000)
				s.wantNumber(1, 5001)
			})
		})
	}
}

// A row from before a check is taken at first, so that running writers do not fail, but not once the check is fenced.
func TestCheckFencesRows(t *testing.T) {
	withTable(t, func(s *scene) {
		old, began := s.stream(), time.Now()
		edit := func(change func(*state.Schema)) state.Desc {
			d, err := s.on(2).catalog.Statements.RedefineColumns(s.Context(), "s", nil, func(schema *state.Schema) error {
				change(schema)
				return nil
			})
			s.must(err)
			return d
		}
		checked := edit(func(schema *state.Schema) { schema.Checks = []state.Check{{Name: "c"}} })
		s.must(s.insertNumber(old, 1))
		fenced := edit(func(schema *state.Schema) { schema.Checks[0].Fenced = true })
		if err := s.insertNumber(old, 2); engine.KindOf(err) != engine.KindMoving {
			s.Errorf("a row without the check gets %v", err)
		}
		s.must(s.insertNumber(checked, 3))
		if !sequencer.PlannedAt(began, old.Schema).Then(began, checked.Schema).Misses(fenced.Schema) {
			s.Error("a group passes because its last row has the check")
		}
	})
}
