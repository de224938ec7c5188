package turn

import (
	"slices"
	"sync/atomic"
)

// rotation orders the tickets that wait, by rule 2.
type rotation struct {
	lines  []*line      // none is empty, and the first is served next
	firsts atomic.Int32 // tickets in all line.first; it is read without the lock
}

// line has the waiting tickets of one role.
type line struct {
	role         Role
	first, later []*ticket // by ticket.first, each in the order of arrival
	servedFirst  bool      // the last turn went to a ticket of first
}

func (l *line) empty() bool { return len(l.first)+len(l.later) == 0 }

func (l *line) queue(first bool) *[]*ticket {
	if first {
		return &l.first
	}
	return &l.later
}

func (r *rotation) empty() bool { return len(r.lines) == 0 }

// lineOf returns the line of a role. A new line goes to the end.
func (r *rotation) lineOf(role Role) *line {
	i := slices.IndexFunc(r.lines, func(l *line) bool { return l.role == role })
	if i < 0 {
		i, r.lines = len(r.lines), append(r.lines, &line{role: role})
	}
	return r.lines[i]
}

func (r *rotation) count(t *ticket, more int32) {
	if t.first {
		r.firsts.Add(more)
	}
}

func (r *rotation) add(t *ticket) {
	queue := r.lineOf(t.role).queue(t.first)
	*queue = append(*queue, t)
	r.count(t, 1)
}

func (r *rotation) remove(t *ticket) {
	queue := r.lineOf(t.role).queue(t.first)
	if i := slices.Index(*queue, t); i >= 0 {
		*queue = slices.Delete(*queue, i, i+1)
		r.count(t, -1)
	}
	r.lines = slices.DeleteFunc(r.lines, (*line).empty)
}

// next takes the ticket whose turn it is. The rotation must not be empty.
func (r *rotation) next() *ticket {
	l := r.lines[0]
	l.servedFirst = len(l.later) == 0 || (len(l.first) > 0 && !l.servedFirst)
	queue := l.queue(l.servedFirst)
	t := (*queue)[0]
	*queue, r.lines = (*queue)[1:], r.lines[1:]
	if !l.empty() {
		r.lines = append(r.lines, l)
	}
	r.count(t, -1)
	return t
}
