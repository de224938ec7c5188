package query

import (
	"cmp"
	"encoding/binary"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
)

// aggState feeds the rows of one group to one aggregator. It applies DISTINCT and ORDER BY before the aggregator sees
// the rows.
type aggState struct {
	*aggInput
	agg    builtins.Aggregator
	number uint32 // identifies this state among the states that share its aggInput
	// The sorter later holds the rows that the aggregator gets only at the end, in sorted order. With ORDER BY, that is
	// all rows. With DISTINCT, it is the rows that arrive after the table aggInput.seen has run out of memory.
	later *rowSorter
}

// aggInput is the part of an aggregate call that all groups share. Sharing is safe because only one group processes a
// row at a time.
type aggInput struct {
	call   *aggCall
	info   builtins.Call
	args   []Value
	alone  bool // only one group exists at a time, so its state may spill to files
	key    []byte
	states uint32   // the number of states created so far
	seen   keyTable // for DISTINCT: the pairs of state number and arguments that have occurred
	// The field only is the argument of a strict aggregate that has a single argument, and no FILTER, DISTINCT or
	// ORDER BY. For any other aggregate it is nil.
	only   expr
	column *column // the expression in the field only, if that is a plain column
}

func newAggInput(c *aggCall, alone bool) *aggInput {
	in := &aggInput{call: c, args: make([]Value, len(c.args), len(c.args)+len(c.order)), info: builtins.Call{Types: typesOf(c.args)}, alone: alone}
	if len(c.args) == 1 && c.strict && c.filter == nil && !c.distinct && c.order == nil {
		in.only = c.args[0]
		in.column, _ = c.args[0].(*column)
	}
	return in
}

func (in *aggInput) state() aggState {
	if in.alone {
		in.seen = keyTable{}
	}
	in.states++
	return aggState{aggInput: in, agg: in.call.make(), number: in.states}
}

// evalArgs evaluates the arguments for the frame's row. ok is false if FILTER rejects the row, or if a strict
// aggregate gets a null.
func (s *aggState) evalArgs(f *frame) (ok bool, err error) {
	if s.call.filter != nil {
		v, err := s.call.filter.eval(f)
		if err != nil || !v.IsTrue() {
			return false, err
		}
	}
	anyNull := false
	for i, e := range s.call.args {
		v, err := e.eval(f)
		if err != nil {
			return false, err
		}
		s.args[i], anyNull = v, anyNull || v.IsNull()
	}
	return !s.call.strict || !anyNull, nil
}

// remove takes the frame's row out of the aggregate, which must be a builtins.Remover. If removed is false, the caller
// must discard the state.
func (s *aggState) remove(f *frame) (removed bool, err error) {
	counts, err := s.evalArgs(f)
	return err == nil && (!counts || s.agg.(builtins.Remover).Remove(&s.info, s.args)), err
}

// add feeds the frame's row to the aggregate.
func (s *aggState) add(f *frame, b *memory.Budget) error {
	if s.only != nil {
		v, err := s.only.eval(f)
		if err != nil || v.IsNull() {
			return err
		}
		s.args[0] = v
	} else if ok, err := s.evalArgs(f); !ok || err != nil {
		return err
	}
	if s.call.order != nil {
		return s.postpone(f, b)
	}
	if s.call.distinct {
		fresh, err := s.fresh(f, b)
		if err != nil || !fresh {
			return err
		}
	}
	s.info.Statement, s.info.Budget = &f.run.Statement, b
	return s.agg.Add(&s.info, s.args)
}

// addColumn is like add for a batch of rows. s.column must be set.
func (s *aggState) addColumn(f *frame, b *memory.Budget, rows [][]Value) error {
	s.info.Statement, s.info.Budget = &f.run.Statement, b
	for _, row := range rows {
		if arg := row[s.column.index:][:1:1]; !arg[0].IsNull() {
			if err := s.agg.Add(&s.info, arg); err != nil {
				f.row = row
				return err
			}
		}
	}
	return nil
}

// fresh reports whether the arguments are new to this group, for DISTINCT. If there is no memory to remember them,
// fresh postpones the row and returns false. The final sort then removes the duplicates.
func (s *aggState) fresh(f *frame, b *memory.Budget) (bool, error) {
	s.key = binary.LittleEndian.AppendUint32(s.key[:0], s.number)
	for i, v := range s.args {
		s.key = datum.AppendKey(s.key, s.info.Types[i], v)
	}
	known, hash := s.seen.find(s.key)
	if known >= 0 {
		return false, nil
	}
	if s.later != nil {
		return false, s.postpone(f, b)
	}
	if !b.Fits(int64(len(s.key)) + keySize) {
		if !s.alone || f.run.env.Temp == nil {
			return false, b.Refusal()
		}
		return false, s.postpone(f, b)
	}
	s.seen.add(s.key, hash)
	return true, nil
}

// postpone stores the row's arguments in a sorter until all rows have arrived. With DISTINCT, the sort keys include
// all arguments, so that duplicates become adjacent.
func (s *aggState) postpone(f *frame, b *memory.Budget) error {
	if s.later == nil {
		// The shared budget may be too full for a sort, so the sorter gets its own.
		if s.alone {
			own := f.run.NewBudget("aggregate")
			b = &own
		}
		s.later = &rowSorter{run: f.run, kept: b, stays: !s.alone}
		for i, k := range s.call.order {
			s.later.by, s.later.at = append(s.later.by, k), append(s.later.at, len(s.args)+i)
		}
		for i, e := range s.call.args {
			if s.call.distinct {
				s.later.by, s.later.at = append(s.later.by, sortKey{e: e}), append(s.later.at, i)
			}
		}
	}
	row := s.args
	for _, k := range s.call.order {
		v, err := k.e.eval(f)
		if err != nil {
			return err
		}
		row = append(row, v)
	}
	return s.later.add(row)
}

func (s *aggState) finish(f *frame) (Value, error) {
	s.info.Statement = &f.run.Statement
	if ordered, ok := s.agg.(builtins.OrderedAggregator); ok {
		if err := s.feedDirect(f, ordered); err != nil {
			return Value{}, err
		}
	}
	if s.later != nil {
		if err := s.feedLater(f); err != nil {
			return Value{}, err
		}
	}
	return s.agg.Result(&s.info)
}

func (s *aggState) feedDirect(f *frame, to builtins.OrderedAggregator) error {
	rows, direct := 0, make([]Value, len(s.call.direct))
	if s.later != nil {
		rows = s.later.added
	}
	if err := evalAll(s.call.direct, f, direct); err != nil {
		return err
	}
	return to.Direct(direct, rows)
}

func (s *aggState) feedLater(f *frame) error {
	rows, err := s.later.finish()
	if err != nil {
		return err
	}
	b := f.run.NewGrowingBudget("aggregate")
	s.info.Budget = &b
	var last []Value
	for rows.Next(f.run.Ctx) {
		if err := f.run.Tick(); err != nil {
			return err
		}
		if s.call.distinct {
			if last != nil && s.later.compareRows(last, rows.Row()) == 0 {
				continue
			}
			last = datum.CloneRow(rows.Row())
		}
		if err := s.agg.Add(&s.info, rows.Row()[:len(s.args)]); err != nil {
			return err
		}
	}
	s.later = nil
	return cmp.Or(rows.Err(), rows.Close())
}
