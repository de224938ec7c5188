package history

import (
	"errors"
	"fmt"
	"time"

	"github.com/anishathalye/porcupine"
)

// modelPatience is how long porcupine may work on one window. If it finds no order in that
// time, that is reported.
const modelPatience = time.Minute

// windowSize is how many operations porcupine gets at once. Its work grows with the square of that number.
const windowSize = 1000

// state is the model's state of a stream.
type state struct {
	tail int64
	hash uint64
	term int64
}

// step is the model: it reports whether an operation is possible in a state, and returns the
// state after it.
func step(before, input, _ any) (ok bool, after any) {
	st, op := before.(state), input.(operation)
	switch op.kind {
	case appending:
		// A writer's claim may move to a greater term by itself, so an append may have a new term without a CLAIM.
		if op.first != st.tail+1 || op.term < st.term {
			return false, st
		}
		for _, d := range op.digests {
			st.hash = Chain(st.hash, Entry{op.term, d})
		}
		return true, state{op.tail, st.hash, op.term}
	case claiming:
		if op.tail != st.tail || op.hash != st.hash || op.term <= st.term {
			return false, st
		}
		return true, state{st.tail, st.hash, op.term}
	}
	return op.tail == st.tail && op.hash == st.hash, st
}

// checkModel gives the operations to porcupine, in windows that follow the log.
//
// The log gives the order of all operations, except among claims and reads with the same tail. So a history is
// linearizable under two conditions: each window is linearizable, and no operation ends before an operation of an
// earlier window begins. checkOrder checks the second condition.
func (s *Stream) checkModel(ops []operation) {
	start := state{}
	for len(ops) > 0 {
		n := windowEnd(ops)
		s.checkWindow(start, ops[:n])
		for _, op := range ops[:n] {
			start.term = max(start.term, op.term)
		}
		start.tail = ops[n-1].tail
		start.hash = s.hashLocked(min(start.tail, int64(len(s.chain))))
		ops = ops[n:]
	}
}

// windowEnd is the number of operations in the first window. All operations with the same tail
// are in the same window.
func windowEnd(ops []operation) int {
	n := min(windowSize, len(ops))
	for n < len(ops) && ops[n].tail == ops[n-1].tail {
		n++
	}
	return n
}

func (s *Stream) checkWindow(start state, ops []operation) {
	model := porcupine.Model{Init: func() any { return start }, Step: step}
	list := make([]porcupine.Operation, len(ops))
	for i, op := range ops {
		list[i] = porcupine.Operation{Input: op, Call: int64(op.Call), Return: int64(op.Return)}
	}
	if err := linearize(model, list); err != nil {
		s.complainLocked("the %d operations with entries %d to %d %v", len(ops), start.tail+1, ops[len(ops)-1].tail, err)
	}
}

// linearize returns an error if the operations are not linearizable. The error's text is the end of a sentence whose
// subject is the operations.
func linearize(model porcupine.Model, ops []porcupine.Operation) error {
	switch porcupine.CheckOperationsTimeout(model, ops, modelPatience) {
	case porcupine.Illegal:
		return errors.New("are not linearizable")
	case porcupine.Unknown:
		return fmt.Errorf("are too many to be ordered within %v", modelPatience)
	}
	return nil
}
