package sequencer

import "slices"

// An INSERT in a transaction is sent as a dry run, which checks the rows but appends nothing. The answers of a pipe
// keep their order, so a dry run waits for the earlier appends of all other sessions. On a busy stream, a transaction
// would then wait for two commits: the commit of other sessions' appends at its INSERT, and then its own commit.
//
// But a decision about keys without an entry in flight rests only on committed entries, and stays true whatever becomes
// of the appends in flight. So the sequencer sends a copy of that answer ahead (S13):
//
//	requests   1: append a    2: dry run b    3: dry run a
//	answers                   early 2                         … commit …    1    2    3
//
// The request keeps its place in the pipe, like one that has timed out, and the sender drops its second answer.

// maybeAnswerEarly sends a copy of j's answer ahead, if j allows that and the answer does not depend on the appends
// in flight. No copy is sent while an append in flight has exceeded its timeout. The transaction then fails at its
// INSERT, where the outcome is certain, and not at a COMMIT with an unknown outcome.
func (q *sequencer) maybeAnswerEarly(j *job, a *answer) {
	if !j.Early || len(j.parsed) == 0 || j.Unchanged != nil || a.Err != nil || !q.flight.onTime() {
		return
	}
	commit := q.claim.Commit()
	if !slices.ContainsFunc(j.parsed, func(p parsed) bool { return p.latest != nil && p.latest.entry > commit }) {
		j.inlet.replier.early(j.number, &answer{Result: a.Result, seen: commit})
	}
}

func (p *pipe) early(number uint64, a *answer) {
	d := p.sender
	d.service.cfg.Engine.Acknowledge(d.stream, p.recovered, a.seen)
	d.mu.Lock()
	defer d.mu.Unlock()
	sent, later := d.sent.all(), p.requests-number // the list sent holds the newest requests of the pipe
	if d.pipe != p || later >= uint64(len(sent)) {
		return
	}
	if r := sent[len(sent)-1-int(later)]; r.Early {
		r.answer(a.Result)
	}
}
