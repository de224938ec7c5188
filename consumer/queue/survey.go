package queue

import (
	"cmp"
	"slices"

	"github.com/walle-log/walle/replication"
)

// Survey reads one stretch (a range of ids with scheduled entries) again, to find the entries that still wait in it.
// The agenda remembers only a few of them. The caller reads the entries From..To and passes each to Add. The caller may
// do so on another goroutine while the queue is in use.
type Survey struct {
	From, To replication.EntryID

	stretch *stretch // only the queue's owner follows this pointer
	horizon slot
	limit   int
	first   replication.EntryID // the lowest id of a waiting entry
	waiting int
	soon    []slot // includes the limit lowest slots, in no order
}

func (a *agenda) surveyOf(s *stretch) *Survey {
	return &Survey{From: s.first, To: s.last, stretch: s, horizon: a.horizon, limit: 4 * a.limits.Stretch}
}

// NeedsSurvey reports whether the next release needs a Survey.
func (q *Queue) NeedsSurvey() bool {
	s, ok := q.agenda.byLeast.Min()
	return ok && len(s.soon) == 0
}

// NextSurvey returns the next Survey to run, or nil, and invalidates any earlier Survey. It prefers a Survey that the
// next release needs. Otherwise it returns one that may let the position advance.
//
// The position stops before the first stretch, even if the first entries of that stretch are all done by now. A Survey
// of that stretch finds its first waiting entry. That Survey is deferred if an entry of the stretch is about to be
// released, because the release would invalidate it.
func (q *Queue) NextSurvey() *Survey {
	a := &q.agenda
	a.survey = nil
	if s, _ := a.byLeast.Min(); q.NeedsSurvey() {
		a.survey = a.surveyOf(s)
	} else if _, s, ok := a.stretches.Min(); ok && !s.tight && s.least.due > q.Now.Wall+soonMicros {
		a.survey = a.surveyOf(s)
	}
	return a.survey
}

// Add takes the next entry.
func (s *Survey) Add(e Entry) {
	if e.Excluded || e.Due == 0 || !s.horizon.before(e.slot()) {
		return
	}
	s.first, s.waiting, s.soon = cmp.Or(s.first, e.ID), s.waiting+1, append(s.soon, e.slot())
	if len(s.soon) >= 2*s.limit {
		s.keepLowest()
	}
}

func (s *Survey) keepLowest() {
	slices.SortFunc(s.soon, slot.compare)
	s.soon = s.soon[:min(len(s.soon), s.limit)]
}

// Surveyed applies the result of a completed Survey. It ignores the result if the stretch has changed meanwhile.
func (q *Queue) Surveyed(found *Survey) {
	a, s := &q.agenda, found.stretch
	if a.survey != found {
		return
	}
	a.survey = nil
	found.keepLowest()
	a.edit(s, func() {
		s.first, s.waiting, s.tight = cmp.Or(found.first, s.first), found.waiting, true
		s.soon = slices.Clone(a.affordable(found.soon, 0, q.Now.Wall))
	})
}

// Span is a range of entries of which some are scheduled.
type Span struct {
	From, To  replication.EntryID
	Scheduled int
	Due       int64 // no scheduled entry in the span is due earlier
	Stale     bool  // Due comes from a cancelled entry
}

// Spans lists where the scheduled entries are, in the order of Span.Due.
func (q *Queue) Spans() (spans []Span) {
	q.agenda.byLeast.Scan(func(s *stretch) bool {
		cancelled := q.cancelled.upTo(s.last) - q.cancelled.upTo(s.first-1)
		spans = append(spans, Span{s.first, s.last, s.waiting - cancelled, s.least.due, q.Cancelled(s.least.id)})
		return true
	})
	return spans
}
