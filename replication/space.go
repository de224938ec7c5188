package replication

import (
	"slices"
	"time"
)

// A replica whose disk is nearly full keeps its promises. It still accepts entries that are already in flight, and
// small writes such as promises, Begins and trims. It asks for no back-fill, and sets Full in its answers, so that
// writers send it nothing new. While fewer than a majority have room, writers refuse new groups, which are then
// surely not applied (I9). A trim frees space, and everything continues. If the owner has to append before it can
// trim, it sets Propose.UseReserve, and that group is treated like one that is already in flight.
//
// If even the entries on their way do not fit, the replica is blocked, and ignores them. It does not report them as
// missing until it has room, since the writer would otherwise send them again and again. It still grants the lease.

// Space tells a Replica whether its disk is nearly full.
type Space struct {
	Tight   bool // a new member must pause its copy, and leave the remaining room to appends
	Low     bool
	Blocked bool // no entries may be written
}

func (Space) input() {}

// askFullAfter is the shortest time between two messages that ask a full replica whether it has room again. A refused
// proposal makes the writer ask, since the replica's own report of free space may have been lost.
const askFullAfter = 100 * time.Millisecond

// space handles a change of the disk's free space, and reports it to the current writer.
func (r *Replica) space(in Space, out *Output) {
	r.blocked, r.tight = in.Blocked, in.Tight
	if r.low == in.Low {
		return
	}
	r.low = in.Low
	r.tellWriter(out)
}

// lacksRoomFor reports whether the replica must not fill a gap now. A new member pauses its copying earlier than a
// replica that only catches up. Once the old members have left, a new member is recognized by its gap at the
// beginning of the log.
func (r *Replica) lacksRoomFor(g Gap) bool {
	isNew := r.config.Number > 1 && g.Lo <= max(r.state.First, 1)
	if r.config.Old != nil && !slices.Contains(r.config.Old, r.self) {
		isNew = true
	}
	return r.low || (r.tight && isNew)
}

// withheld reports whether the writer sends p no new entries because p's disk is nearly full. The tail that a claim
// has to restore is still sent. Entries below the window cannot be sent in any case. When fewer than a majority have
// room, nothing is withheld: ordinary groups are refused then, and the groups that were already accepted must be able
// to finish.
func (w *Writer) withheld(p *peer) bool {
	return p.full && max(p.next, w.window.base.ID+1) >= w.start && !w.noSpace()
}

const (
	// A replica counts as silent if it does not answer after silentTries retries in a row, which take silentAfter. It
	// counts as hung if it answers, but has stored nothing after hungTries retries, which take just over
	// storeTimeout.
	silentTries, hungTries = 5, 9
	silentAfter            = 1500 * time.Millisecond
)

// noSpace reports whether some disk is full and fewer than a majority of the replicas take entries.
func (w *Writer) noSpace() bool { return w.full() > 0 && !w.majority((*peer).takesEntries) }

// takesEntries reports whether p has room, and is neither silent nor hung. It may be slow (testdata/space/full_and_slow).
func (p *peer) takesEntries() bool {
	answers := p.following && p.sentAt < p.leaseFrom.Add(silentAfter)
	return !p.full && (p.tries < silentTries || answers && p.tries < hungTries)
}

// needsOwnDisk reports whether a majority with free space is impossible without the replica on the writer's own node.
func (w *Writer) needsOwnDisk() bool {
	return !w.majority(func(p *peer) bool { return !p.full && p.node != w.cfg.Self })
}

// The method full counts the replicas whose disks are nearly full.
func (w *Writer) full() int {
	n := 0
	for i := range w.peers {
		if w.peers[i].full {
			n++
		}
	}
	return n
}

// askFull asks the full replicas whether they have room again.
func (w *Writer) askFull(now Time) {
	for i := range w.peers {
		if p := &w.peers[i]; p.full && now >= p.askFullAt {
			p.askFullAt = now.Add(askFullAfter)
			p.heartbeatAt = 0
			w.dirty = true
		}
	}
}
