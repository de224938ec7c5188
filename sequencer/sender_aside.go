package sequencer

import (
	"maps"
	"slices"
	"time"
)

// asideRequests are the requests of a pipe that its sequencer has set aside, because they wait for the archive or for
// another transaction. The sender's mutex guards them.
//
// These requests have their own limit in bytes. Otherwise a bulk load whose keys have to be looked up in the archive
// would use up the sender's limit, and block the other sessions.
type asideRequests struct {
	byTicket map[uint64]*request
	sessions map[*Session]int // the number of requests that each session has aside
	bytes    int
}

// asideFactor limits the bytes that may be aside, as a multiple of Config.PipeBytes. Beyond that limit, all sessions
// wait.
const asideFactor = 4

func (a *asideRequests) hasRoom(s *Session, limit int) bool {
	return a.bytes < limit || (a.sessions[s] == 0 && a.bytes < asideFactor*limit)
}

func (a *asideRequests) add(ticket uint64, r *request) {
	if a.byTicket == nil {
		a.byTicket, a.sessions = make(map[uint64]*request), make(map[*Session]int)
	}
	a.byTicket[ticket] = r
	a.sessions[r.session]++
	a.bytes += r.bytes
}

// remove returns nil if the request has timed out.
func (a *asideRequests) remove(ticket uint64) *request {
	r := a.byTicket[ticket]
	if r == nil {
		return nil
	}
	delete(a.byTicket, ticket)
	a.bytes -= r.bytes
	a.sessions[r.session]--
	if a.sessions[r.session] == 0 {
		delete(a.sessions, r.session)
	}
	return r
}

// tickets lists the requests in the order in which they were sent.
func (a *asideRequests) tickets() []uint64 { return slices.Sorted(maps.Keys(a.byTicket)) }

func (p *pipe) aside() {
	d := p.sender
	d.mu.Lock()
	defer d.mu.Unlock()
	if p.left != nil {
		p.left.noteAside()
	}
	if d.pipe != p || d.sent.len() == 0 {
		return
	}
	p.tickets++
	if r := d.sent.pop(); r.done == nil {
		d.releaseLocked(r)
	} else {
		d.aside.add(p.tickets, r)
		d.signalRoomLocked()
	}
	p.heard = time.Now()
	d.sendLocked(p.heard)
}
