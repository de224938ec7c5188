package sequencer

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// opening identifies a pipe.
type opening struct {
	stream  replication.StreamID
	process uint64 // see Service.process
	number  uint64 // increases with each pipe that the process opens
	detour  detour
}

// inlet is the sequencer's end of a pipe.
type inlet struct {
	opening
	sequencer *sequencer // nil if the pipe was refused
	from      replication.NodeID
	replier   replier
	ended     atomic.Bool // the sequencer takes no more requests from this pipe (S2)
	tickets   uint64      // how many requests were set aside, which numbers them; only the sequencer's goroutine uses it
	requests  uint64      // how many requests the pipe has delivered; the sequencer's mutex guards it
}

// job is a request that has reached a sequencer, with the state that the sequencer keeps for it.
type job struct {
	Request
	inlet   *inlet
	number  uint64              // its position among the requests of its pipe, from 1
	version replication.EntryID // the version of the sender's catalog
	drift   time.Duration       // how much earlier the deadline was set to allow for clock drift

	parsed []parsed // the keys of its rows: see keysOf
	delay  *delay   // nil unless the job has waited for the archive or another transaction
	kept   bool     // the job is a copy, which outlives its batch
}

// decision returns an empty decision about j.
func (j *job) decision() decision {
	d := decision{inlet: j.inlet, due: j.deadline}
	if j.delay != nil && j.delay.ticket != 0 {
		d.late = &late{j.delay.ticket, j.delay.traffic.Use()}
	}
	return d
}

// attach connects a pipe from a node to this node's sequencer of its stream.
func (s *Service) attach(from replication.NodeID, open opening, r replier) *inlet {
	in := &inlet{opening: open, from: from, replier: r}
	var older *inlet
	if q := s.sequencer(open.stream); q != nil {
		older = q.admit(in)
	}
	if older != nil {
		time.AfterFunc(farewell, older.replier.abort) // in case the sequencer never reaches endSuperseded
	}
	if in.sequencer == nil {
		r.end(refusal(engine.KindShuttingDown, "The stream's sequencer is being replaced."))
	}
	return in
}

// admit sets in.sequencer, unless q is stopping or the same process has already opened a newer pipe. It returns the
// node's previous pipe, which has to end before the new one is served:
//
//  1. Request A is on its way in a pipe that the sender gives up. Its outcome is unknown.
//  2. The session resumes, and appends B through a new pipe.
//  3. A arrives, and must not be appended after B.
func (q *sequencer) admit(in *inlet) (older *inlet) {
	q.mu.Lock()
	defer q.mu.Unlock()
	older = q.inlets[in.from]
	if q.phase == stopping || older != nil && older.process == in.process && older.number > in.number {
		return nil
	}
	if older != nil {
		older.ended.Store(true)
		q.superseded = append(q.superseded, older)
		signal(q.wake)
	}
	in.sequencer, q.inlets[in.from] = q, in
	if q.phase == serving {
		q.announce(in)
		in.replier.ready(q.desc.Config.Recovered)
	}
	return older
}

// endSuperseded ends the pipes that newer pipes have replaced. It ends them cleanly, because their senders may still
// be listening (overdue.go). It must be called between two batches, when all decisions about the requests of those
// pipes are in the flight.
func (q *sequencer) endSuperseded(inlets []*inlet) {
	for _, in := range inlets {
		_ = q.flight.add(decision{inlet: in, refusal: refusal(engine.KindNoQuorum, "The connection to the stream's sequencer was replaced.")})
	}
}

func (in *inlet) put(r *Request, version replication.EntryID) {
	in.putAll([]job{{Request: *r, inlet: in, version: version}})
}

// putAll adds jobs to the sequencer's queue. The queue needs no limit, because each sender limits its unanswered
// requests.
func (in *inlet) putAll(jobs []job) {
	q := in.sequencer
	if q == nil || in.ended.Load() {
		return
	}
	q.mu.Lock()
	for i := range jobs {
		in.requests++
		jobs[i].number = in.requests
	}
	if q.queue == nil {
		q.queue = spareJobs.take()
	}
	q.queue = append(q.queue, jobs...)
	q.mu.Unlock()
	signal(q.wake)
}

func (in *inlet) close() {
	in.ended.Store(true)
	if q := in.sequencer; q != nil {
		q.mu.Lock()
		defer q.mu.Unlock()
		if q.inlets[in.from] == in {
			delete(q.inlets, in.from)
		}
	}
}

// enter moves q to the next phase. When q begins to serve, the pipes that have waited for its claim become ready.
func (q *sequencer) enter(next phase) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.phase = next
	if next == serving {
		for _, in := range q.inletsLocked() {
			q.announce(in)
			in.replier.ready(q.desc.Config.Recovered)
		}
	}
}

// endPipes ends all pipes cleanly. Nothing may be in flight (S4).
func (q *sequencer) endPipes(why *engine.Error) {
	q.mu.Lock()
	inlets := q.inletsLocked()
	clear(q.inlets)
	q.mu.Unlock()
	for _, in := range inlets {
		in.ended.Store(true)
		in.replier.end(why)
	}
}

// inletsLocked lists the inlets in a fixed order, so that simulated runs repeat.
func (q *sequencer) inletsLocked() (list []*inlet) {
	for _, node := range slices.Sorted(maps.Keys(q.inlets)) {
		list = append(list, q.inlets[node])
	}
	return list
}
