package sim

import (
	"fmt"
	"slices"
	"strings"
)

// note is an event other than a statement.
type note struct {
	moment
	text string
}

// story returns the log of a run, line by line.
func (h *history) story() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	events := slices.Clone(h.notes)
	for _, s := range h.statements {
		begun := *s
		begun.outcome = open
		events = append(events, note{s.began, begun.String()})
		if s.outcome != open {
			events = append(events, note{s.ended, s.String()})
		}
	}
	slices.SortFunc(events, func(a, b note) int { return a.order - b.order })
	lines := make([]string, len(events))
	for i, e := range events {
		lines[i] = fmt.Sprintf("%12v  %s", e.at, e.text)
	}
	return lines
}

// logs adds the log messages of nodes to the story.
type logs struct{ world *world }

func (l logs) Write(b []byte) (int, error) {
	l.world.tell("  %s", strings.TrimSpace(string(b)))
	return len(b), nil
}
