package client

import (
	"iter"
	"slices"
)

// Each instance of a service announces itself to the others (see presence). needs is the part of that announcement that
// asks something of the leaders. Like the rest of the announcement, it is only a hint. If the leaders do not receive
// it, the instance may have to fetch a checkpoint again.
type needs struct {
	// The instance is catching up, and needs the log after this entry.
	After map[stream]int64 `json:"needs_after,omitempty"`
	// The instance wants a new checkpoint in place of the one with this ID.
	Unfetched map[stream]uint64 `json:"cannot_fetch,omitempty"`
}

// needsOf returns the needs of an instance's partitions. A partition that is still waiting for its turn to fetch
// has no needs, because it will get whichever checkpoint is the newest by then.
func needsOf(partitions []*partition, behind map[stream]bool) needs {
	n := needs{After: make(map[stream]int64), Unfetched: make(map[stream]uint64)}
	for _, p := range partitions {
		if p.ctx.Err() != nil || p.machine.state.Fetch == nil {
			continue
		}
		switch loading, reached := p.fetcher.loading.Load(), p.machine.reached.Load(); {
		case loading != 0:
			n.After[p.stream] = loading
		case behind[p.stream] && p.machine.lag() > 0 && reached+1 >= p.first.Load():
			n.After[p.stream] = reached
		}
		if f := p.machine.unfetched.Load(); f != nil && f.repeated {
			n.Unfetched[p.stream] = f.mark.ID
		}
	}
	return n
}

// doubt records that another instance cannot fetch the checkpoint with this ID. Followers record it too, because one of
// them may be the next leader.
func (r *Replica) doubt(id uint64) {
	if id != r.machine.lastSeen().ID {
		return
	}
	r.machine.doubted.Store(id)
	if g := r.reign.Load(); g != nil {
		signal(g.schedule.due)
	}
}

// The methods of presence in this file accept a nil receiver, because a replica of [Client.Replicate] has no
// presence.

// announceSoon makes announceAll send an announcement at its next tick, even if nothing else has changed.
func (p *presence) announceSoon() {
	if p != nil {
		p.news.Store(true)
	}
}

// others returns the live instances except this one.
func (p *presence) others() iter.Seq[*instance] {
	return func(yield func(*instance) bool) {
		if p == nil {
			return
		}
		for name, i := range p.roster.Load().instances {
			if name != p.self && now() < i.expires && !yield(i) {
				return
			}
		}
	}
}

// needsWithin returns the entries in [from, to) after which other instances still need the log of s, in ascending
// order.
func (p *presence) needsWithin(s stream, from, to int64) (entries []int64) {
	for i := range p.others() {
		if entry, ok := i.After[s]; ok && from <= entry && entry < to {
			entries = append(entries, entry)
		}
	}
	slices.Sort(entries)
	return slices.Compact(entries)
}
