package sequencer

import (
	"errors"
	"slices"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/engine"
)

// The latest entry of a key may be in the archive, 100 ms away. The sequencer does not wait for it. It sets the request
// aside, has the entry fetched (fetch.go), and goes on with other requests (S11):
//
//	arrived    A: old     B: new     A: new2     C: old     B: new        session: key
//	           aside      taken      aside       aside      taken
//
// A request that is aside is not taken. When it resumes, it passes all checks again, like one that has just arrived.
// That is why Settle need not wait for it: its fence will stop it.
//
// The sequencer tells the sender about a request that it sets aside, so the sender expects that answer out of order.

// aside holds the jobs that have been set aside: they wait for the archive, for another transaction block (marks.go),
// or behind another such job. Only the sequencer's goroutine uses it. Its size is bounded, because each sender limits
// the bytes that it has outstanding.
type aside struct {
	jobs     []*job // in the order of their arrival
	sessions map[sessionID]bool
	rivals   map[sessionID]bool // the sessions whose first job waits for another block's mark
	keys     map[*latest]bool
	failed   []*inlet    // the pipes that end after this batch
	timer    *time.Timer // wakes the sequencer at due
	due      time.Time   // when the next job fails or may resume; zero if no job has such a time
}

type sessionID struct {
	inlet  *inlet
	number uint64
}

func (j *job) sessionID() sessionID { return sessionID{j.inlet, j.sessionNumber} }

// delay is the state of a job that has been set aside.
type delay struct {
	ticket uint64 // identifies the job in its late answer; 0 if the sender was not told that it is aside
	// giveUp is when the job fails if it is still aside. That time precedes the request's timeout, so that the sender
	// learns that nothing was appended.
	giveUp  time.Time
	traffic archive.Traffic

	fetching bool
	failure  error       // the error of the job's last fetch
	compared *comparison // the result of comparing a retry with archived entries
}

// blocks reports whether j has to wait because a job of the same session, or a job with one of j's keys, is aside.
func (a *aside) blocks(j *job) bool {
	if len(a.sessions) == 0 {
		return false
	}
	return a.sessions[j.sessionID()] || slices.ContainsFunc(j.parsed, func(p parsed) bool { return a.keys[p.latest] })
}

// errAside says that a job cannot be decided yet.
var errAside = errors.New("the request waits for the archive")

// delayed returns j.delay, which it creates on the first call.
func (j *job) delayed() *delay {
	if j.delay == nil {
		j.delay = &delay{giveUp: j.deadline.Add(j.drift - j.Timeout/10)}
		if time.Since(j.deadline) > j.drift { // a long transfer has made the request late
			j.delay.giveUp = time.Now().Add(grace / 2)
		}
	}
	return j.delay
}

func (a *aside) prepare() {
	if a.sessions == nil {
		a.sessions, a.rivals, a.keys = make(map[sessionID]bool), make(map[sessionID]bool), make(map[*latest]bool)
	}
}

// awaitRival sets a job aside until another transaction block's mark on one of its keys ends (marks.go). Meanwhile the
// job and the later jobs of its session do not block their own keys. If they did, they would hold up the very commit
// that they are waiting for.
func (q *sequencer) awaitRival(j *job, until time.Time) error {
	a := &q.aside
	a.prepare()
	a.sessions[j.sessionID()], a.rivals[j.sessionID()] = true, true
	q.wakeAt(until)
	return q.setAside(j)
}

// setAside keeps a job for later. It fails the job instead if the job's fetch has failed or its time is up.
func (q *sequencer) setAside(j *job) error {
	a, d := &q.aside, j.delayed()
	a.prepare()
	isNext := !a.sessions[j.sessionID()] // the answers of a session keep their order
	a.sessions[j.sessionID()] = true
	if isNext && (d.failure != nil || !time.Now().Before(d.giveUp)) {
		return q.giveUp(j)
	}
	if isNext {
		q.wakeAt(d.giveUp)
	}
	if !j.kept { // copy the job, because the batch's memory will be reused
		j = new(*j)
		j.parsed, j.kept = slices.Clone(j.parsed), true
	}
	a.jobs = append(a.jobs, j)
	if a.rivals[j.sessionID()] {
		d.compared = nil
	} else {
		for _, p := range j.values() {
			a.keys[p.latest] = true
		}
	}
	q.versions.fetchUnknown(j)
	if d.ticket != 0 {
		return nil
	}
	j.inlet.tickets++
	d.ticket = j.inlet.tickets
	return q.flight.add(decision{inlet: j.inlet, aside: true})
}

// giveUp answers a job with the archive's failure. Its session stays blocked until its pipe ends after the batch (S7). If
// the pipe ended at once, an outage would cost a new pipe for each request that is aside.
func (q *sequencer) giveUp(j *job) error {
	d := j.decision()
	switch d.Err = j.delay.failure; {
	case d.Err == nil:
		d.Err = &engine.Error{Op: "append", Kind: engine.KindIO,
			Detail: "The append waits for entries in the archive, which has not returned them in time. Nothing was appended.",
			Hint:   "Try again, or raise append_timeout. walle.health shows the state of the archive."}
	case archive.Failure(d.Err) == nil: // not an outage of the archive: handle it like a failed local read
		return d.Err
	}
	q.aside.failed = append(q.aside.failed, j.inlet)
	return q.flight.add(d)
}

func (q *sequencer) wakeAt(at time.Time) {
	a := &q.aside
	switch {
	case a.timer == nil:
		a.timer = time.AfterFunc(time.Until(at), func() { signal(q.wake) })
	case a.due.IsZero() || at.Before(a.due):
		a.timer.Reset(time.Until(at))
	default:
		return
	}
	a.due = at
}

// resumeAside reconsiders all jobs that are aside, if a fetch has finished or the timer is due.
func (q *sequencer) resumeAside(name string) error {
	a := &q.aside
	overdue := !a.due.IsZero() && !time.Now().Before(a.due)
	if q.versions == nil || !(q.versions.fetcher.collect() || overdue) {
		return nil
	}
	jobs := a.jobs
	a.jobs, a.sessions, a.keys, a.due = nil, nil, nil, time.Time{}
	for _, j := range jobs {
		if err := q.consider(j, name); err != nil {
			return err
		}
	}
	return nil
}

// endFailed ends the pipes of the jobs that were given up. Other jobs of those pipes may still be aside, where they
// block their keys until the sequencer reconsiders all jobs. The end of a fetch would make the sequencer do so, but no
// fetch may be under way. So endFailed sets the timer to fire at once.
func (q *sequencer) endFailed() error {
	for _, in := range q.aside.failed {
		q.wakeAt(time.Now())
		if err := q.endAfterFailure(in); err != nil {
			return err
		}
	}
	q.aside.failed = nil
	return nil
}

// dropAside forgets all jobs that are aside. When their pipes end, the senders learn that these jobs were not taken.
func (q *sequencer) dropAside() {
	if q.versions != nil {
		q.versions.close()
	}
	if q.aside.timer != nil {
		q.aside.timer.Stop()
	}
	q.aside = aside{}
	q.deciding.Store(false)
}
