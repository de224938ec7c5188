package wal

import (
	"fmt"
	"slices"
	"strings"
)

// Timeline numbers a branch of the WAL. Each promotion begins a new one.
type Timeline uint32

// HistoryFile returns the name of the timeline's history file.
func (t Timeline) HistoryFile() string { return fmt.Sprintf("%08X.history", t) }

// Branch is a timeline, and the position at which it leaves its parent.
type Branch struct {
	Timeline Timeline `json:"timeline"`
	Begin    Position `json:"begin"`
}

// History is a timeline and its ancestors, oldest first. The first one begins at zero.
type History []Branch

// ParseHistory parses the history file of a timeline. The file of timeline 1 is empty.
func ParseHistory(t Timeline, file []byte) (History, error) {
	var h History
	var begin Position
	for line := range strings.Lines(string(file)) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		var parent Timeline
		var end string
		_, err := fmt.Sscan(line, &parent, &end)
		h = append(h, Branch{parent, begin})
		if err != nil || begin.UnmarshalText([]byte(end)) != nil {
			return nil, fmt.Errorf("%s has the invalid line %q", t.HistoryFile(), line)
		}
	}
	return append(h, Branch{t, begin}), nil
}

// Last returns the newest branch, or zero if the history is empty.
func (h History) Last() Branch {
	if len(h) == 0 {
		return Branch{}
	}
	return h[len(h)-1]
}

// Through returns the history of timeline t. The result is empty unless t is part of h.
func (h History) Through(t Timeline) History {
	return slices.Clip(h[:1+slices.IndexFunc(h, func(b Branch) bool { return b.Timeline == t })])
}

// After returns the branch that ends timeline t.
func (h History) After(t Timeline) (next Branch, ok bool) {
	if n := len(h.Through(t)); n > 0 && n < len(h) {
		return h[n], true
	}
	return Branch{}, false
}

// At returns the timeline that has written the byte at p.
func (h History) At(p Position) Timeline {
	for _, b := range slices.Backward(h) {
		if b.Begin <= p {
			return b.Timeline
		}
	}
	return 0
}

// File returns the history file of t. PostgreSQL looks for timelines by counting up until a file is missing, so a
// number that is not part of h needs a file too. The file for such a number names no parent, so no server follows that
// timeline.
func (h History) File(t Timeline) []byte {
	h = h.Through(t)
	if len(h) < 2 {
		return []byte("# This timeline has no parent.\n")
	}
	var file []byte
	for i, b := range h[1:] {
		file = fmt.Appendf(file, "%d\t%s\tno recovery target specified\n", h[i].Timeline, b.Begin)
	}
	return file
}
