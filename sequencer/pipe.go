package sequencer

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// A pipe carries requests to one sequencer, and their answers back, both in order. On the sequencer's own node the two
// ends call each other; remote.go puts a connection between them.
//
//	sender      open         request request request …
//	sequencer        ready           answer  answer    end
//
// Requests are sent only after ready. So a pipe belongs to one claim, and a pipe that the sender gives up before ready
// has carried no request.

// link is the direction from the sender to the sequencer. Its methods do not block.
type link interface {
	// put sends a request. The parameter version is the version of the sender's catalog.
	put(r *Request, version replication.EntryID)
	close()
}

// replier is the direction from the sequencer to the sender. Its methods do not block.
type replier interface {
	// ready says that the sequencer now takes requests. The parameter recovered is Config.Recovered of the sequencer's
	// stream.
	ready(recovered replication.ConfigNumber)
	// claim reports a term that the sequencer's claim has won, and the claim's commit. It is called before ready, and
	// periodically afterwards.
	claim(term replication.Term, commit replication.EntryID)
	// answer answers the oldest request that has no answer and is not aside. If a.late is set, it answers the request
	// with that ticket instead.
	answer(a *answer)
	// aside says that the oldest request without an answer is set aside, and will be answered out of order. The request
	// gets the next ticket, a number by which that answer refers to it.
	aside()
	// early delivers the answer to a request before the answers to earlier requests. number is the request's position
	// in the pipe, counted from 1.
	early(number uint64, a *answer)
	// ring tells the sender that a Dispatcher has news: see Round.Ring.
	ring()
	// advance reports that a large transfer, for which the requests are waiting, has made progress (transfer.go).
	advance()
	// end says that the requests without an answer were not taken, and never will be (S4).
	end(why *engine.Error)
	// abort ends the pipe without reporting the outcome of the unanswered requests.
	abort()
}

// answer is the sequencer's answer to a request.
type answer struct {
	Result
	seen replication.EntryID // the last entry that the decision saw or appended; it is committed. 0 after a failure
	late *late               // nil unless the request was set aside
}

type late struct {
	ticket uint64
	read   archive.Use // what was read from the archive for the request
}

// pipe is the sender's end of a pipe.
type pipe struct {
	sender *sender
	node   replication.NodeID
	lease  time.Duration
	link   link          // set before the sender uses the pipe
	opened chan struct{} // closed by ready
	ended  chan struct{} // closed when why is set

	recovered replication.ConfigNumber // see ready
	term      atomic.Uint64            // the first term that the sequencer has announced; 0 if there is none
	announced atomic.Uint64            // the last commit that the sequencer has announced

	// The sender's mutex guards these.
	why      *engine.Error
	broken   bool      // the pipe has ended, but not cleanly
	heard    time.Time // the last answer or advance, or when a request entered the empty pipe
	advanced time.Time // when the sequencer last called advance
	requests uint64    // how many requests were sent
	tickets  uint64    // how many requests were set aside
	answered bool      // the pipe has answered a request other than the barrier of doubt.go

	seen replication.EntryID // the highest answer.seen so far

	drained chan struct{} // nil unless the pipe is to end as soon as it is empty: see leaveDetour
	left    *leftPipe     // set by the sender's goroutine when it leaves the pipe for a detour; otherwise nil
}

func (p *pipe) local() bool { return p.node == p.sender.service.cfg.Self }

func (p *pipe) ready(recovered replication.ConfigNumber) {
	p.recovered = recovered
	close(p.opened)
}

func (p *pipe) answer(a *answer) {
	d := p.sender
	if !p.local() { // on the sequencer's node, the claim has already told the engine
		d.service.cfg.Engine.Acknowledge(d.stream, p.recovered, a.seen)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	var r *request
	switch {
	case p.left != nil:
		p.left.noteAnswer(a)
	case d.pipe != p:
	case a.late != nil:
		r = d.aside.remove(a.late.ticket)
	case d.sent.len() > 0:
		r = d.sent.pop()
	}
	if r == nil {
		return
	}
	if a.late != nil && r.traffic != nil {
		r.traffic.Add(a.late.read)
	}
	if a.Err != nil && engine.KindOf(a.Err) == engine.KindUnknown { // the sequencer takes nothing more, and ends the pipe
		d.doubtLocked(p, r, asError(a.Err))
	} else {
		r.answer(a.Result)
		d.releaseLocked(r)
	}
	p.heard, p.answered, p.seen = time.Now(), p.answered || !r.isBarrier, max(p.seen, a.seen)
	d.sendLocked(p.heard)
}

func (p *pipe) ring() {
	d := p.sender
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ring()
}

func (p *pipe) end(why *engine.Error) { p.finish(why, true) }

func (p *pipe) abort() {
	node := p.sender.service.nameOf(p.node)
	detail := fmt.Sprintf("The stream's sequencer on node %q cannot be reached.", node)
	p.finish(refusal(engine.KindNoQuorum, detail), false)
}

// finish ends the pipe. Its requests are in doubt, unless the sequencer has said that it did not take them.
func (p *pipe) finish(why *engine.Error, untaken bool) {
	d := p.sender
	d.mu.Lock()
	defer d.mu.Unlock()
	p.finishLocked(why, untaken)
	if l := p.left; l != nil && !l.ended {
		l.ended, l.cleanly = true, untaken
		d.settleOverdueLocked()
		d.sendLocked(time.Now())
	}
}

func (p *pipe) finishLocked(why *engine.Error, untaken bool) {
	d := p.sender
	if p.why != nil {
		return
	}
	p.why, p.broken = why, !untaken
	close(p.ended)
	// A pipe may break because the sequencer is waiting for the catalog. Keep the earlier error then, which names the
	// real cause.
	waitsForCatalog := p.broken && d.why != nil && LacksCatalog(d.why)
	if why.Kind != engine.KindHeld && !waitsForCatalog { // KindHeld only says where to try next
		d.why = why
	}
	if d.pipe != p {
		return
	}
	d.pipe = nil
	d.ring()
	var unanswered, again []*request
	for _, ticket := range d.aside.tickets() { // these requests were sent before those that are not aside
		unanswered = append(unanswered, d.aside.remove(ticket))
	}
	for d.sent.len() > 0 {
		unanswered = append(unanswered, d.sent.pop())
	}
	for _, r := range unanswered {
		if untaken && r.done != nil && !r.isBarrier {
			again = append(again, r)
		} else {
			d.doubtLocked(p, r, unknown(why.Detail)) // S3
		}
	}
	d.waiting = slices.Concat(again, d.waiting)
	d.expireWaitingLocked() // a transfer may have kept some requests beyond their deadlines
}

// use makes p the sender's pipe, unless it has ended.
func (p *pipe) use() {
	d := p.sender
	d.mu.Lock()
	defer d.mu.Unlock()
	if p.why != nil {
		return
	}
	d.pipe, d.why = p, nil
	if d.doubt != nil {
		d.beginResolvingLocked(p)
	}
	d.sendLocked(time.Now())
}

// silence returns how long the sender has been waiting for an answer from the pipe, or for the pipe's end. If the
// sender expects neither, ok is false, and the next request will signal sender.wake.
func (p *pipe) silence() (silence time.Duration, ok bool) {
	d := p.sender
	d.mu.Lock()
	defer d.mu.Unlock()
	endIsDue := d.doubt != nil && d.doubt.pipe == p
	d.asleep = d.sent.len() == 0 && !endIsDue
	return time.Since(p.heard), !d.asleep
}

// abandoned reports whether all requests in the pipe have timed out. The sender then loses nothing by giving the pipe
// up. It should do so even if the sequencer's node still answers, because the pipe's other end may have closed
// unnoticed.
func (p *pipe) abandoned() bool {
	d := p.sender
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range d.sent.all() {
		if r.done != nil {
			return false
		}
	}
	return len(d.aside.byTicket) == 0
}
