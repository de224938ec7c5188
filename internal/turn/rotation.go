package turn

import "slices"

// rotation orders the tickets that wait, by rule 2.
type rotation struct {
	lines []*line // none is empty, and the first is served next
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

func (r *rotation) add(t *ticket) {
	queue := r.lineOf(t.role).queue(t.first)
	*queue = append(*queue, t)
}

func (r *rotation) remove(t *ticket) {
	queue := r.lineOf(t.role).queue(t.first)
	*queue = slices.DeleteFunc(*queue, func(other *ticket) bool { return other == t })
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
	return t
}
