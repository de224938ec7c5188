package sim

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/sequencer"
)

func (s *sharing) addColumn() {
	_, err := s.nodes[0].catalog.Statements.AlterColumns(s.Context(), catalog.ColumnsRequest{Name: "s", Add: []state.Column{{Name: "added"}}})
	if err != nil {
		s.Fatal(err)
	}
}

// redefine changes the column of addColumn.
func (s *sharing) redefine(node int, change func(*state.Column)) state.Desc {
	d, err := s.nodes[node].catalog.Statements.RedefineColumns(s.Context(), "s", nil, func(schema *state.Schema) error {
		change(&schema.Columns[schema.Index("added")])
		return nil
	})
	if err != nil {
		s.Error(err)
	}
	return d
}

func defaultTo(value string) func(*state.Column) {
	return func(c *state.Column) { c.Redefine(state.Definition{Default: []byte(value)}) }
}

// A running sequencer must recognize a retry with another default, on every node, but not a row with another value.
func TestSequencerKnowsFormerDefaults(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		send := func(node int, given row.Set) sequencer.Result {
			req := s.rows(sequencer.SkipSame, s.row(1, 1, 0))
			req.Given = []row.Set{given}
			return s.append(node, req)
		}
		all := row.SetOf(keyColumn, payloadColumn, versionColumn, versionColumn+1)
		s.addColumn()
		s.desc = s.redefine(1, defaultTo("old"))
		s.must(send(3, givenFields))
		s.desc = s.redefine(1, defaultTo("new"))
		for node := range s.nodes {
			if r := s.must(send(node, givenFields)); r.First != 0 {
				s.Errorf("a retry on n%d is appended", node+1)
			}
			if r := send(node, all); !sequencer.IsConflict(r.Err) {
				s.Errorf("another value on n%d gets %v", node+1, r.Err)
			}
		}
		s.desc = s.redefine(2, (*state.Column).Drop)
		s.must(send(3, all))
	})
}

// Of changes that several nodes make at the same time, none may fail or undo another.
func TestConcurrentRedefinitions(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		s.addColumn()
		var changes sync.WaitGroup
		for node := range s.nodes {
			changes.Go(func() { s.redefine(node, defaultTo(fmt.Sprint(node))) })
		}
		changes.Wait()
		d, _ := s.nodes[0].catalog.Snapshot().Stream("s")
		if c := d.Schema.Columns[versionColumn+1]; len(c.Former) != len(s.nodes) {
			s.Errorf("the column is %+v", c)
		}
	})
}

// A node that has missed an ALTER must not append with the former columns, except for a statement that began before.
func TestSequencerRefusesOutdatedColumns(t *testing.T) {
	for _, silence := range []time.Duration{0, time.Minute} {
		withShared(t, 2*time.Millisecond, func(s *sharing) {
			planned := func(columns *state.Schema) sequencer.Request {
				req := s.next(0)
				req.Planned = sequencer.PlannedAt(time.Now(), columns)
				return req
			}
			mend := cutOff(s.nodes[3].process.host)
			s.elapse(silence)
			early := planned(s.desc.Schema)
			altered, err := s.nodes[0].catalog.Statements.RedefineColumns(s.Context(), "s", nil, func(schema *state.Schema) error {
				defaultTo("new")(&schema.Columns[len(schema.Columns)-1])
				return nil
			})
			if err != nil {
				s.Fatal(err)
			}
			late := s.start(s.nodes[3].process.shared().NewSession(), planned(s.desc.Schema))
			mend()
			if r := <-late; engine.KindOf(r.Err) != engine.KindMoving {
				s.Errorf("after %v of silence, outdated rows get %+v", silence, r)
			}
			s.must(s.append(3, early))
			s.must(s.append(3, planned(altered.Schema)))
		})
	}
}
