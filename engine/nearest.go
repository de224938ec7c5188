package engine

import (
	"context"
	"sync"
	"time"

	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/replication"
)

// A read that needs another node asks the nearest member, because traffic from another region is slow and costs money.
// But then all reads of this node depend on that one member. The writer can commit without that member, so the member
// may hang, or stay far behind, for ever. So a member that is preferred for its nearness has to keep up. The table
// lists how it can fail, the remedy, and the function that applies it:
//
//	it does not tell the bounds    the next member is asked too, and the first answer counts     askFirst
//	it does not send a page        the scan goes on with the next member                         fromFirst
//	it tells of commits, but late  a majority is asked each second while a read follows          compare
//
// A member that fails in one of the first two ways is asked last for a while: see responders.

const (
	// graceTime is how much later than a farther member the nearest member may report a commit. The writer tells both
	// at the same time, so either may be first.
	graceTime = 50 * time.Millisecond
	// pageTimeout is how long a member may keep a scan waiting, if there is another one to ask.
	pageTimeout = 2 * lateAfter
)

// boundsQuestion asks a member for the bounds of a stream. The member answers as soon as its commit exceeds the field
// after, or else when the duration wait has passed.
type boundsQuestion struct {
	engine *Engine
	stream replication.StreamID
	config replication.Configuration
	after  replication.EntryID
	wait   time.Duration
}

type boundsAnswer struct {
	Bounds
	err error
}

// askFirst asks the first of members. If that member is preferred for its nearness but is slow, the second may answer
// in its place. An error always comes from the first member.
func (q boundsQuestion) askFirst(ctx context.Context, members []replication.NodeID) (Bounds, error) {
	if !q.engine.responders.prefersFirst(members) {
		return q.engine.askBounds(ctx, members[0], q.stream, q.after, q.wait)
	}
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ask := func(member replication.NodeID) <-chan boundsAnswer {
		answer := make(chan boundsAnswer, 1)
		asking.Go(func() {
			b, err := q.engine.askBounds(ctx, member, q.stream, q.after, q.wait)
			answer <- boundsAnswer{b, err}
		})
		return answer
	}
	var (
		began, late = time.Now(), time.After(q.headStart())
		near        = ask(members[0])
		far         <-chan boundsAnswer
		farAnswer   boundsAnswer
		overtaken   <-chan time.Time
	)
	for {
		select {
		case a := <-near:
			switch {
			case a.err != nil && overtaken != nil:
				q.engine.responders.passOver(members[0])
				return farAnswer.Bounds, nil
			case ctx.Err() != nil && time.Since(began) < freshFor:
				q.noteInterruption()
			case a.err != nil || q.wait == 0:
			case a.Commit > q.after:
				q.compare()
			case time.Since(began) < q.wait/2: // a member stops waiting when its disk has stalled
				q.engine.responders.passOver(members[0])
			}
			return a.Bounds, a.err
		case <-late:
			far = ask(members[1])
		case farAnswer = <-far:
			if farAnswer.err == nil && (q.wait == 0 || farAnswer.Commit > q.after) {
				overtaken = time.After(graceTime)
			}
		case <-overtaken:
			q.engine.responders.passOver(members[0])
			return farAnswer.Bounds, nil
		}
	}
}

// headStart returns how long to wait for the nearest member before the next one is asked too. A read that follows the
// stream interrupts its question for each heartbeat to its client. With frequent heartbeats, lateAfter never passes,
// and the next member would never be asked. So some time after an interruption, one question goes to both members at
// once.
func (q boundsQuestion) headStart() time.Duration {
	e := q.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	c := e.cache[q.stream]
	if c.askBothAt == 0 || e.cfg.Clock.Now() < c.askBothAt {
		return lateAfter
	}
	c.askBothAt = 0
	e.cache[q.stream] = c
	return 0
}

func (q boundsQuestion) noteInterruption() {
	e := q.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	if c, known := e.cache[q.stream]; known && c.askBothAt == 0 {
		c.askBothAt = e.cfg.Clock.Now().Add(lateAfter)
		e.cache[q.stream] = c
	}
}

// compare asks a majority for the commit in the background, unless this node has done so within freshFor. Later
// bounds include the answer.
func (q boundsQuestion) compare() {
	e := q.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	c, known := e.cache[q.stream]
	now := e.cfg.Clock.Now()
	if !known || now < max(c.until, c.compareAt) || e.closing.Err() != nil {
		return
	}
	c.compareAt = now.Add(freshFor)
	e.cache[q.stream] = c
	e.renewals.Go(func() { e.statuses(e.closing, q.stream, q.config, false, freshFor) })
}

// fromFirst is like fromMember, but gives up on a member that holds up the scan, and moves it to the end of the list.
// A member that is preferred for its nearness has to send a whole page within pageTimeout. Any other member only has
// to send some bytes, since the next link may be just as slow. fromFirst returns nil if the member has failed in any
// way.
func (s *scanner) fromFirst(ctx context.Context) *replication.Entry {
	ctx = progress.WithObserver(ctx, func() { s.receiving.Store(true) })
	for {
		began := time.Now()
		limited, cancel := context.WithTimeout(ctx, pageTimeout-s.waited)
		entry, err := s.fromMember(limited)
		timedOut := limited.Err() != nil
		cancel()
		if err != nil && ctx.Err() != nil { // a follower interrupts its read for each heartbeat, so the time adds up
			s.waited += time.Since(began)
			return nil
		}
		s.waited = 0
		switch receiving := s.receiving.Swap(false); {
		case err == nil:
			return entry
		case timedOut && receiving && !s.engine.responders.prefersFirst(s.members):
			continue
		case timedOut:
			s.engine.responders.passOver(s.members[0])
			s.members = append(s.members[1:], s.members[0])
		}
		_ = s.closeRemote() // the caller asks all members, and reports their errors
		return nil
	}
}

// returnToNearest ends the scan of a member if a nearer member deserves another try. Otherwise one hiccup would send
// a long read to another region for good. It interrupts a running scan only rarely, because the entries in transit
// are then wasted.
func (s *scanner) returnToNearest() {
	m := s.remote
	underWay := m != nil && m.run.From <= s.cursor() && s.cursor() <= m.run.To
	if len(s.members) == 0 || (underWay && (m.filled != nil || time.Since(m.opened) < passOverFor)) {
		return
	}
	members := s.engine.readFrom(s.req.Stream, s.req.Config)
	if len(members) > 0 && s.engine.responders.isNearer(members[0], s.members[0]) {
		_ = s.closeRemote() // its remaining entries are not needed
		s.listMembers()
		s.waited = 0
	}
}
