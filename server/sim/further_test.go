package sim

import (
	"errors"
	"runtime"
	"slices"
	"testing"
	"time"
	"weak"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/sequencer"
)

// alterTable changes the schema of s, and waits as ALTER TABLE does.
func (s *sharing) alterTable(edit func(*state.Schema)) {
	s.Helper()
	var err error
	s.desc, err = s.nodes[1].catalog.Statements.RedefineColumns(s.Context(), "s", nil, func(schema *state.Schema) error {
		edit(schema)
		return nil
	})
	s.check(err)
	s.check(s.nodes[1].process.shared().AwaitChecked(s.Context(), s.desc))
}

// addKey adds a further key on some columns.
func (s *sharing) addKey(positions ...int) {
	s.alterTable(func(schema *state.Schema) {
		schema.Keys = append(schema.Keys, state.UniqueKey{Name: "once", Columns: positions})
	})
}

func (s *sharing) wantTaken(r sequencer.Result) {
	s.Helper()
	if e, ok := errors.AsType[*sequencer.VersionError](r.Err); !ok || e.Further != 1 {
		s.Fatalf("the answer is %+v, want a conflict of the further key", r)
	}
}

// A running sequencer must apply a new key, and must refuse what violates a rule that it was made without, or names a dropped key.
func TestFurtherKeyComesAndGoes(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		wantOutdated := func(req sequencer.Request) {
			s.Helper()
			if r := s.append(3, req); engine.KindOf(r.Err) != engine.KindMoving {
				s.Fatalf("the answer is %+v, want outdated columns", r)
			}
		}
		before, harmless := s.next(0), s.next(1)
		before.Planned = sequencer.PlannedAt(time.Now(), s.desc.Schema)
		harmless.Planned = before.Planned
		s.addKey(1 + payloadColumn)
		s.wantTaken(s.append(3, s.next(0)))
		wantOutdated(before)
		s.must(s.append(3, harmless))

		s.alterTable(func(schema *state.Schema) { schema.Keys[0].Dropped = true })
		s.must(s.append(3, s.next(0)))
		wantOutdated(s.rows(sequencer.SkipFurther(1), s.row(0, 0, 0)))

		withNull := s.next(2)
		s.alterTable(func(schema *state.Schema) {
			schema.Columns = append(schema.Columns, state.Column{Name: "needed", Tag: 1, NotNull: true})
		})
		wantOutdated(withNull)
	})
}

// A key must refuse nothing while it is Building, and afterwards must know the rows of that time, also after a failover.
func TestKeyIsBuiltFirst(t *testing.T) {
	for _, failsOver := range []bool{false, true} {
		withDoubt(t, func(s doubting) {
			s.alterTable(func(schema *state.Schema) {
				schema.Keys = []state.UniqueKey{{Name: "late", Columns: []int{1 + payloadColumn}, NotValid: true, Building: true}}
			})
			s.must(s.append(3, s.rows(sequencer.Fail, s.row(1, 0, 77), s.row(1, 0, 77))))
			s.alterTable(func(schema *state.Schema) { schema.Keys[0].Building = false })
			if failsOver {
				s.failOver()
			}
			s.wantTaken(s.append(3, s.rows(sequencer.Fail, s.row(1, 0, 77))))
		})
	}
}

// A check that stands for NOT NULL must stop the nulls of a writer that has not heard of it, and none of its other rows.
func TestNotNullCheck(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		planned := sequencer.PlannedAt(time.Now(), s.desc.Schema)
		for _, c := range []struct {
			column  int
			refused bool
		}{{payloadColumn, false}, {len(s.desc.Schema.Columns), true}} {
			req := s.next(1)
			req.Planned = planned
			s.alterTable(func(schema *state.Schema) {
				if c.refused {
					schema.Columns = append(schema.Columns, state.Column{Name: "needed", Tag: 1})
				}
				schema.Checks = append(schema.Checks,
					state.Check{Name: schema.Columns[c.column].Name, Condition: state.NotNullCondition(c.column), NotValid: true, Fenced: true})
			})
			if err := s.append(3, req).Err; (err != nil) != c.refused || (c.refused && engine.KindOf(err) != engine.KindMoving) {
				s.Errorf("with a check of column %d, the row gets %v", c.column, err)
			}
		}
	})
}

// A row that gives its version must not pass for a retry because another entry has its further key.
func TestFurtherKeyIsNoRetry(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		s.addKey(1 + payloadColumn)
		s.wantTaken(s.append(3, s.rows(sequencer.SkipSame, s.row(0, 2, 0))))
		if r := s.must(s.append(3, s.rows(sequencer.SkipSame, s.row(0, 1, 0), s.row(0, 0, 0)))); r.First != 0 {
			s.Errorf("a retry and a row without a version are not both skipped: %+v", r)
		}
	})
}

// After a failover, a request with a drawn number must get its answer, and not a conflict with its own entry.
func TestFurtherKeyInDoubt(t *testing.T) {
	withDoubt(t, func(s doubting) {
		s.addKey(1 + payloadColumn)
		first, second := s.numbered(3, 2), s.numbered(3, 1)
		s.loseAnswers()
		appended := s.send(first)
		s.failOver()
		s.must(<-s.send(second))
		s.must(<-appended)
		s.wantTaken(s.append(2, first))
		s.expectKeys(0, 0, 1, 2, 3)
	})
}

// A value that is only in the archive must be found.
func TestFurtherKeyInArchive(t *testing.T) {
	withDormant(t, 40, 1, func(s *sharing) {
		s.addKey(1+payloadColumn, 1+keyColumn)
		s.elapse(time.Minute) // the members read the archive for the index
		again := s.events(0, 7)
		again.OnConflict = nil
		s.wantTaken(s.append(3, again))
		if r := s.must(s.append(3, s.events(0, 8, 99, 9))); !slices.Equal(r.Versions, []int64{0, 1, 0}) {
			s.Errorf("the versions are %v", r.Versions)
		}
	})
}

// A rival must wait until the block ends, for at most a second, and must hold up neither that block nor other keys (S16).
func TestRivalWaits(t *testing.T) {
	const moment = 50 * time.Millisecond
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		s.addKey(1 + payloadColumn)
		service := s.nodes[3].process.shared()
		for i, c := range []struct {
			name    string
			end     func(block sequencer.Request)
			timeout time.Duration // of the rival
			skipped bool
		}{
			{name: "commit", skipped: true, end: func(block sequencer.Request) {
				block.DryRun, block.EndsBlock = false, true
				s.must(s.append(3, block))
			}},
			{name: "rollback", end: func(block sequencer.Request) { service.EndBlock(&s.desc, block.Block) }},
			{name: "expiry", end: func(sequencer.Request) { s.elapse(time.Second - moment) }},
			{name: "short timeout", timeout: 6 * moment, end: func(sequencer.Request) { s.elapse(2 * moment) }},
		} {
			contested, other := s.row(1, 0, 2*i), s.row(1, 0, 2*i+1)
			block, rival := s.rows(sequencer.Fail, contested), s.rows(sequencer.SkipFurther(1), contested)
			block.DryRun, block.Block, rival.Timeout = true, service.NewBlock(), c.timeout
			s.must(s.append(3, block))
			waiting := s.start(s.session(2), rival)
			s.elapse(moment)
			s.must(s.append(2, s.rows(sequencer.Fail, other)))
			s.must(s.append(3, block))
			if len(waiting) > 0 {
				s.Fatalf("%s: the rival has not waited, or others have waited for it", c.name)
			}
			c.end(block)
			s.elapse(moment)
			if len(waiting) == 0 {
				s.Fatalf("%s: the rival still waits", c.name)
			}
			if r := s.must(<-waiting); (r.First == 0) != c.skipped {
				s.Errorf("%s: the rival gets %+v", c.name, r)
			}
		}
	})
}

// An idle sequencer must not keep the rows of its last batch, which may have 16 MiB.
func TestSequencerFreesBatch(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		appendRow := func() weak.Pointer[byte] {
			data := slices.Grow(s.row(1, 0, 0), 1<<10) // so that it shares its memory with nothing else
			s.must(s.append(0, s.rows(sequencer.Fail, data)))
			return weak.Make(&data[0])
		}
		row := appendRow()
		s.elapse(100 * time.Millisecond)
		runtime.GC()
		if row.Value() != nil {
			s.Error("the row of an answered request is still in memory")
		}
	})
}
