package history

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/anishathalye/porcupine"
)

// A Turn is one claim of a consumer, and the acknowledgements that were sent with it.
type Turn struct {
	Span // the time of the CLAIM
	Who  string
	Term int64
	Next int64 // the next_entry_id that the CLAIM returned
	Acks []Ack
}

// An Ack is an ACK statement. Its reader has read all entries from Turn.Next up to To.
type Ack struct {
	Span
	To      int64
	Outcome Outcome // Applied, NotApplied or Unknown
}

// Consumer is the record of one consumer that begins at entry 1. Many goroutines may use it.
type Consumer struct {
	Name string

	mu         sync.Mutex // guards what follows
	turns      []Turn
	violations complaints
}

// Took records a turn that has ended.
func (c *Consumer) Took(t Turn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.turns = append(c.turns, t)
}

// Violations returns the violations found so far.
func (c *Consumer) Violations() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clip(c.violations)
}

func (c *Consumer) complainLocked(format string, args ...any) {
	c.violations.add("consumer " + c.Name + ": " + fmt.Sprintf(format, args...))
}

// Check checks the record when all turns have ended. The terms determine the order of the turns, so porcupine needs to
// check only one turn at a time, together with the following claim. checkTurnOrder covers turns that are further
// apart.
func (c *Consumer) Check() {
	c.mu.Lock()
	defer c.mu.Unlock()
	slices.SortFunc(c.turns, func(a, b Turn) int { return cmp.Compare(a.Term, b.Term) })
	c.checkTurnOrder()
	previous := Turn{Who: "its creator", Next: 1}
	for _, t := range c.turns {
		c.checkHandOver(previous, t)
		previous = t
	}
}

// checkTurnOrder finds claims and acknowledgements that succeeded although they began after a claim
// with a greater term had ended.
func (c *Consumer) checkTurnOrder() {
	later := Turn{Span: Span{Return: Forever}} // among the claims with greater terms, the one that ended first
	for _, t := range slices.Backward(c.turns) {
		if t.Call > later.Return {
			c.complainLocked("%s claimed term %d%s, after %s had term %d", t.Who, t.Term, at(t.Call), later.Who, later.Term)
		}
		for _, a := range t.Acks {
			if a.Outcome == Applied && a.Call > later.Return {
				c.complainLocked("%s acknowledged %d%s, after %s had taken over", t.Who, a.To, at(a.Call), later.Who)
			}
		}
		if t.Return < later.Return {
			later = t
		}
	}
}

// checkHandOver checks that the turn t starts at the position that the previous turn has acknowledged.
func (c *Consumer) checkHandOver(old, t Turn) {
	least, most := old.Next-1, old.Next-1
	for _, a := range old.Acks {
		if a.Outcome == Applied {
			least = max(least, a.To)
		}
		if a.Outcome != NotApplied {
			most = max(most, a.To)
		}
	}
	switch {
	case t.Next-1 > most:
		c.complainLocked("%s (term %d) skips entries %d to %d", t.Who, t.Term, most+1, t.Next-1)
	case t.Next-1 < least:
		c.complainLocked("%s (term %d) gets entries %d to %d, which were acknowledged", t.Who, t.Term, t.Next, least)
	}
	if err := linearize(handOver(old, t)); err != nil {
		c.complainLocked("the operations from term %d of %s to term %d of %s %v", old.Term, old.Who, t.Term, t.Who, err)
	}
}

// A cursor is the model's state of a consumer.
type cursor struct{ term, acknowledged int64 }

// handOver returns a model that begins with the old claim, and the operations up to the next one.
func handOver(old, next Turn) (porcupine.Model, []porcupine.Operation) {
	ops := []porcupine.Operation{{Input: next, Call: int64(next.Call), Return: int64(next.Return)}}
	for _, a := range old.Acks {
		if a.Outcome == Unknown {
			a.Return = Forever
		}
		if a.Outcome != NotApplied {
			ops = append(ops, porcupine.Operation{Input: a, Call: int64(a.Call), Return: int64(a.Return)})
		}
	}
	step := func(before, input, _ any) (bool, any) {
		st := before.(cursor)
		if t, ok := input.(Turn); ok {
			return t.Term > st.term && t.Next == st.acknowledged+1, cursor{t.Term, st.acknowledged}
		}
		a := input.(Ack)
		if st.term != old.Term || a.To < st.acknowledged {
			return a.Outcome == Unknown, st
		}
		return true, cursor{st.term, a.To}
	}
	return porcupine.Model{Init: func() any { return cursor{old.Term, old.Next - 1} }, Step: step}, ops
}
