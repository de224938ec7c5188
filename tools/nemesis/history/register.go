package history

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

// ErrStale is the violation that Registers.Check reports.
var ErrStale = errors.New("a read is stale, or a write is lost")

// An Access is a read that succeeded, or a write. No two writes have the same value.
type Access struct {
	Write      bool
	Key, Value string
	Outcome    Outcome
	Host       int // the host of the service's instance that answered
	Call, done time.Time
}

// Registers is what the clients of a key-value service have seen. It is safe for concurrent use.
type Registers struct {
	mu           sync.Mutex
	byKey        map[string][]Access
	acknowledged []Access // the writes that succeeded, in the order of their answers
}

// Add records an operation that has just ended.
func (h *Registers) Add(op Access) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byKey == nil {
		h.byKey = map[string][]Access{}
	}
	op.done = time.Now()
	h.byKey[op.Key] = append(h.byKey[op.Key], op)
	if op.Write && op.Outcome == Applied {
		h.acknowledged = append(h.acknowledged, op)
	}
}

// RecentKey returns the key of one of the last acknowledged writes. At least one write must have been acknowledged.
func (h *Registers) RecentKey() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := len(h.acknowledged)
	return h.acknowledged[n-1-rand.N(min(n, 5))].Key
}

// Keys returns the keys that may have a value. It leaves out the many keys that only had a refused write.
func (h *Registers) Keys() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Keys(h.byKey)), func(key string) bool {
		return !slices.ContainsFunc(h.byKey[key], func(op Access) bool { return op.Outcome != NotApplied })
	})
}

// String returns a summary.
func (h *Registers) String() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	var reads, takeovers int
	writes := map[Outcome]int{}
	for _, ops := range h.byKey {
		for _, op := range ops {
			if op.Write {
				writes[op.Outcome]++
			} else {
				reads++
			}
		}
	}
	for i := 1; i < len(h.acknowledged); i++ {
		if h.acknowledged[i].Host != h.acknowledged[i-1].Host {
			takeovers++
		}
	}
	return fmt.Sprintf("%d reads; writes: %d acknowledged, %d refused, %d unknown; %d changes of leader",
		reads, writes[Applied], writes[NotApplied], writes[Unknown], takeovers)
}

// register is the model of one key.
var register = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		op := input.(Access)
		return op.Write || op.Value == state, op.Value
	},
	DescribeOperation: func(input, _ any) string { return input.(Access).String() },
}

func (op Access) String() string {
	verb := "read"
	if op.Write {
		verb = "write"
	}
	return fmt.Sprintf("%s %s=%q on host %d at %s", verb, op.Key, op.Value, op.Host, op.Call.Format("15:04:05.000"))
}

// Check returns an error unless the history of each key is linearizable. If a history is not linearizable, Check
// writes a diagram of the first such history into dir.
func (h *Registers) Check(dir string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(h.byKey)) {
		events := effective(h.byKey[key])
		switch porcupine.CheckOperationsTimeout(register, events, 2*modelPatience) {
		case porcupine.Unknown:
			return fmt.Errorf("the history of %s is too hard to check", key)
		case porcupine.Illegal:
			_, info := porcupine.CheckOperationsVerbose(register, events, 2*modelPatience)
			path := filepath.Join(dir, "history.html")
			err := fmt.Errorf("%w: the history of %s is not linearizable; see %s", ErrStale, key, path)
			return errors.Join(err, porcupine.VisualizePath(register, info, path))
		}
	}
	return nil
}

// effective returns the operations that the linearization has to include. A write with an unknown outcome is included
// only if a read has seen its value, and must then take effect before that read ends. A refused write is left out, so
// a read of its value is illegal.
func effective(ops []Access) (events []porcupine.Operation) {
	firstRead := map[string]time.Time{} // by value
	for _, op := range slices.Backward(ops) {
		if !op.Write {
			firstRead[op.Value] = op.done
		}
	}
	since := func(t time.Time) int64 { return int64(t.Sub(ops[0].Call)) }
	for _, op := range ops {
		if read, seen := firstRead[op.Value]; op.Outcome == Unknown && seen {
			op.Outcome, op.done = Applied, read
		}
		if op.Outcome == Applied {
			events = append(events, porcupine.Operation{
				ClientId: op.Host, Input: op, Call: since(op.Call), Return: since(op.done),
			})
		}
	}
	return events
}
