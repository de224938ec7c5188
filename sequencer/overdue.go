package sequencer

import (
	"maps"
	"slices"
	"time"

	"github.com/walle-log/walle/engine"
)

// A silent link may come back, and deliver the answers that it has held up. So a sender goes on listening to a pipe
// that it has left for a detour through a third node (detour.go). The requests of that pipe are in doubt as usual, and
// the sender searches the log for them. If the log does not show a request's outcome, the request does not fail yet. It
// is overdue until its timeout, or until the old pipe ends:
//
//	the old pipe           the request
//	has answered it        gets that answer
//	has ended cleanly      was not taken, and is sent again (S4)
//	has broken             stays unknown
//
// The sequencer ends the old pipe when it admits the detour, so the end arrives right behind the answers. Meanwhile the
// later requests of the same session wait (S7), and those of other sessions take the detour.

// leftPipe collects the answers that arrive on a pipe after its sender has left it for a detour. The sender's mutex
// guards it.
type leftPipe struct {
	sent    []*request           // in the order of the answers to come
	aside   map[uint64]*request  // by ticket
	tickets uint64               // as in pipe
	results map[*request]*Result // has each request that was unanswered; nil until its answer arrives

	ended, cleanly bool
}

// leaveLocked begins to collect the late answers of p, which must be the sender's current pipe. Call it just before
// finishing p.
func (p *pipe) leaveLocked() {
	d := p.sender
	l := &leftPipe{
		sent: slices.Clone(d.sent.all()), tickets: p.tickets,
		aside: make(map[uint64]*request), results: make(map[*request]*Result),
	}
	maps.Copy(l.aside, d.aside.byTicket)
	for _, r := range slices.AppendSeq(slices.Clone(l.sent), maps.Values(l.aside)) {
		l.results[r] = nil
	}
	p.left = l
	time.AfterFunc(maxSilence, p.link.close)
}

// next removes and returns the request that the next answer belongs to, or nil.
func (l *leftPipe) next() (r *request) {
	if len(l.sent) > 0 {
		r, l.sent = l.sent[0], l.sent[1:]
	}
	return r
}

func (l *leftPipe) noteAnswer(a *answer) {
	if a.late != nil {
		l.results[l.aside[a.late.ticket]] = new(a.Result)
	} else {
		l.results[l.next()] = new(a.Result)
	}
}

func (l *leftPipe) noteAside() {
	l.tickets++
	l.aside[l.tickets] = l.next()
}

// owed reports whether r still had no answer when the sender left the pipe. l may be nil.
func (l *leftPipe) owed(r *request) (ok bool) {
	if l != nil {
		_, ok = l.results[r]
	}
	return ok
}

// overdueRequests holds the requests that wait for an answer from a pipe which their sender has left. The sender's
// mutex guards it.
type overdueRequests struct {
	list     []overdueRequest // the requests of each session are in their original order
	sessions map[*Session]bool
}

type overdueRequest struct {
	*request
	pipe *leftPipe
	why  *engine.Error // the error to return if the outcome stays unknown
}

// undecidedLocked handles a request of p whose outcome the log does not tell, and which the caller has removed from
// its previous list. If the sender has left p for a detour, the request becomes overdue, and the caller must call
// settleOverdueLocked. Otherwise the request fails.
func (d *sender) undecidedLocked(p *pipe, r *request, why *engine.Error) {
	if r.done == nil || r.isBarrier || !p.left.owed(r) {
		d.dropLocked(r, why)
		return
	}
	d.overdue.list = append(d.overdue.list, overdueRequest{r, p.left, why})
}

// settleOverdueLocked answers, fails or queues the overdue requests that have nothing more to wait for.
func (d *sender) settleOverdueLocked() {
	still := overdueRequests{sessions: make(map[*Session]bool)}
	var again []*request
	for _, o := range d.overdue.list {
		switch r, result := o.request, o.pipe.results[o.request]; {
		case result != nil:
			r.isInLog = r.isInLog && engine.KindOf(result.Err) == engine.KindUnknown
			r.answer(*result)
			d.releaseLocked(r)
		case r.behind(), d.passedLocked(r.deadline), o.pipe.ended && !o.pipe.cleanly:
			d.dropLocked(r, o.why)
		case o.pipe.ended:
			r.isInLog = false // the equal rows in the log belong to another session
			again = append(again, r)
		default:
			still.list, still.sessions[r.session] = append(still.list, o), true
		}
	}
	d.overdue, d.waiting = still, append(again, d.waiting...)
}
