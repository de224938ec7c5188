package history

import (
	"encoding/json"
	"io"
	"maps"
	"slices"
)

// Write writes the record with one JSON object per line.
func (s *Stream) Write(w io.Writer) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := json.NewEncoder(w)
	for _, a := range s.attempts {
		if err := out.Encode(map[string]any{"stream": s.Name, "attempt": a}); err != nil {
			return err
		}
	}
	for _, v := range s.views {
		if err := out.Encode(map[string]any{"stream": s.Name, "view": v}); err != nil {
			return err
		}
	}
	for _, l := range s.leases {
		if err := out.Encode(map[string]any{"stream": s.Name, "lease": l}); err != nil {
			return err
		}
	}
	for _, t := range s.tokens {
		if err := out.Encode(map[string]any{"stream": s.Name, "token": t}); err != nil {
			return err
		}
	}
	for _, l := range s.lookups {
		if err := out.Encode(map[string]any{"stream": s.Name, "lookup": l}); err != nil {
			return err
		}
	}
	for i, e := range s.entries {
		if err := out.Encode(map[string]any{"stream": s.Name, "id": i + 1, "entry": e}); err != nil {
			return err
		}
	}
	return nil
}

// Write writes the record like [Stream.Write].
func (n *Names) Write(w io.Writer) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	out := json.NewEncoder(w)
	for _, c := range n.calls {
		if err := out.Encode(map[string]any{"names": n.Names, "call": c}); err != nil {
			return err
		}
	}
	return nil
}

// Write writes the record like [Stream.Write].
func (c *Consumer) Write(w io.Writer) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := json.NewEncoder(w)
	for _, t := range c.turns {
		if err := out.Encode(map[string]any{"consumer": c.Name, "turn": t}); err != nil {
			return err
		}
	}
	return nil
}

// Write writes the record like [Stream.Write].
func (q *Queue) Write(w io.Writer) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	out := json.NewEncoder(w)
	for _, id := range slices.Sorted(maps.Keys(q.deliveries)) {
		if err := out.Encode(map[string]any{"consumer": q.Name, "deliveries": q.deliveries[id]}); err != nil {
			return err
		}
	}
	return nil
}
