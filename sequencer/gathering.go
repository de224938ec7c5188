package sequencer

import (
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/gather"
)

// gathering delays the next round of a Dispatcher until the eager workers of the last round have called again, so that
// they share one append. A worker is eager if it calls again soon after its answer: see package gather. For a table,
// the replication layer does this waiting. It cannot do so here, because it sees only one append for each round.
//
// The sequencer's goroutine owns it, except that appended runs while that goroutine waits for the flight.
type gathering struct {
	sequencer *sequencer
	rule      gather.Rule
	eager     []gather.Pause // the pauses of the round's eager workers

	began     time.Time // when the current round began
	committed time.Time // zero unless the round has appended a record
	early     int       // how many calls for the next round had arrived at the time committed
}

func (g *gathering) begin() { g.began, g.committed = time.Now(), time.Time{} }

// appended receives the outcome of the round's append. It counts the queued calls before any answer leaves. Otherwise
// a worker that calls again quickly would be counted twice: as queued, and as still expected.
func (g *gathering) appended(r engine.AppendResult) {
	g.committed, g.early = time.Now(), g.sequencer.queued()
	g.sequencer.flight.appended(r)
}

// await waits until the eager workers of the round have called again, but no longer than g.rule.Wait after the
// round's commit.
func (g *gathering) await(round []job) {
	if g.committed.IsZero() {
		return
	}
	g.rule.Batch.Add(g.committed.Sub(g.began))
	g.eager = g.eager[:0]
	for i := range round {
		if g.rule.IsEager(round[i].Pause) {
			g.eager = append(g.eager, round[i].Pause)
		}
	}
	if gather.IsCrowd(len(g.eager), len(round)) {
		g.sequencer.awaitJobs(g.early+len(g.eager), g.committed.Add(g.rule.Wait(g.eager)))
	}
}

// awaitJobs waits until the given number of jobs is queued, the deadline has passed, or the sequencer has to stop.
func (q *sequencer) awaitJobs(jobs int, deadline time.Time) {
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	woken := false
	for over := false; !over && q.queued() < jobs; {
		select {
		case <-q.wake:
			woken = true
		case <-timer.C:
			over = true
		case <-q.ctx.Done():
			over = true
		}
	}
	if woken { // nextBatch needs the signal too
		signal(q.wake)
	}
}

func (q *sequencer) queued() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.queue)
}
