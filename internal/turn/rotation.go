package turn

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"
)

// rotation orders the waiting tickets by rule 2 of the package comment.
type rotation struct {
	lines []*line // no line is empty. Among lines with equal leads, the first is served next
	// leads says how much longer each role has computed than the role that was served last. A role that has computed
	// less has no entry, so an idle role does not build up credit.
	leads  map[Role]time.Duration
	since  time.Duration // when the rotation was last empty
	firsts atomic.Int32  // the number of tickets in all line.first; it is read without the lock
}

// line has the waiting tickets of one role.
type line struct {
	role         Role
	first, later []*ticket // split by ticket.first, each in the order of arrival
	servedFirst  bool      // the last turn went to a ticket from the list first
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
	if r.empty() {
		r.since = t.asked
	}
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

// charge counts the time for which a turn has kept other statements waiting.
func (r *rotation) charge(role Role, took time.Duration) {
	if r.leads == nil {
		r.leads = make(map[Role]time.Duration)
	}
	r.leads[role] += took
}

// furthestBehind returns the line whose role has the least lead, and subtracts that lead from the leads of all roles.
func (r *rotation) furthestBehind() *line {
	l := slices.MinFunc(r.lines, func(a, b *line) int { return cmp.Compare(r.leads[a.role], r.leads[b.role]) })
	least := r.leads[l.role]
	for role := range r.leads {
		r.leads[role] -= least
	}
	maps.DeleteFunc(r.leads, func(_ Role, lead time.Duration) bool { return lead <= 0 })
	return l
}

// next takes the ticket whose turn it is. The rotation must not be empty.
func (r *rotation) next() *ticket {
	l := r.furthestBehind()
	l.servedFirst = len(l.later) == 0 || (len(l.first) > 0 && !l.servedFirst)
	queue := l.queue(l.servedFirst)
	t := (*queue)[0]
	*queue, r.lines = (*queue)[1:], slices.DeleteFunc(r.lines, func(other *line) bool { return other == l })
	if !l.empty() {
		r.lines = append(r.lines, l)
	}
	r.count(t, -1)
	return t
}
