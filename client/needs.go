package client

import (
	"iter"
	"slices"
)

// needs is the part of an announcement that asks something of the leaders. Like the rest it is only a hint: an instance
// that is not heard may have to fetch again.
type needs struct {
	After     map[stream]int64  `json:"needs_after,omitempty"`  // it is catching up, and needs the log after this entry
	Unfetched map[stream]uint64 `json:"cannot_fetch,omitempty"` // it wants a checkpoint in place of the one with this ID
}

// needsOf returns the needs of an instance's partitions. One that still waits for its turn to fetch has none, since it is
// going to get the checkpoint that is the newest by then.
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

// doubt takes the ID of a checkpoint that another instance cannot fetch. A follower remembers it too, since it may lead next.
func (r *Replica) doubt(id uint64) {
	if id != r.machine.lastSeen().ID {
		return
	}
	r.machine.doubted.Store(id)
	if g := r.reign.Load(); g != nil {
		signal(g.schedule.due)
	}
}

// The methods of presence in this file accept nil, which is what a replica of [Client.Replicate] has.

// announceSoon makes the announcer's next look end in an announcement.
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

// needsWithin returns the entries in [from, to) after which other instances need a log, in ascending order.
func (p *presence) needsWithin(s stream, from, to int64) (entries []int64) {
	for i := range p.others() {
		if entry, ok := i.After[s]; ok && from <= entry && entry < to {
			entries = append(entries, entry)
		}
	}
	slices.Sort(entries)
	return slices.Compact(entries)
}
