package client

import (
	"cmp"
	"hash/fnv"
	"maps"
	"slices"
	"time"
)

// instance is what one instance of a service has last announced. It is never changed.
type instance struct {
	streams map[stream]bool // the partitions that it may lead
	behind  map[stream]bool // the partitions in streams that it is not ready to lead
	heard   time.Duration   // by now()
	expires time.Duration
	details
}

func (i *instance) isReady(s stream) bool { return i != nil && i.streams[s] && !i.behind[s] }

// roster is the live instances of a service, and which of them should lead each partition. It is never changed. All
// instances compute it from the same announcements; while they disagree, elections only take longer.
type roster struct {
	instances map[string]*instance
	preferred map[stream]string
	since     time.Duration // when preferred was computed
}

// successor returns the partition's preferred instance if that instance is ready. Otherwise it returns another
// instance that is ready, or the empty string if there is none.
func (r *roster) successor(s stream) (best string) {
	if name := r.preferred[s]; r.instances[name].isReady(s) {
		return name
	}
	for name, i := range r.instances {
		if i.isReady(s) && (best == "" || affinity(name, s) > affinity(best, s)) {
			best = name
		}
	}
	return best
}

// affinity is the weight of rendezvous hashing. Instances of different releases have to agree on it.
func affinity(instance string, s stream) uint64 {
	h := fnv.New64a()
	h.Write([]byte(instance + "\x00" + string(s)))
	x := h.Sum64() // FNV alone orders similar names alike, so the finalizer of SplitMix64 follows
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// spread gives each partition to the instance with the greatest affinity among those that do not have their fair share
// yet. So loads are even. When an instance comes or goes, few partitions move apart from its own.
func spread(instances map[string]*instance) map[stream]string {
	type bid struct {
		instance string
		stream   stream
		affinity uint64
	}
	var bids []bid
	hosts := make(map[stream][]string)
	for _, name := range slices.Sorted(maps.Keys(instances)) {
		for s := range instances[name].streams {
			bids, hosts[s] = append(bids, bid{name, s, affinity(name, s)}), append(hosts[s], name)
		}
	}
	slices.SortFunc(bids, func(a, b bid) int { return cmp.Compare(b.affinity, a.affinity) })
	const whole = 720720 // the weight of one partition; every number up to 16 divides it
	room := make(map[string]int64)
	for _, b := range bids {
		room[b.instance] += whole / int64(len(hosts[b.stream]))
	}
	preferred := make(map[stream]string, len(hosts))
	give := func(s stream, name string) { preferred[s], room[name] = name, room[name]-whole }
	for _, b := range bids {
		if preferred[b.stream] == "" && room[b.instance] >= whole {
			give(b.stream, b.instance)
		}
	}
	for _, b := range bids { // assign the partitions that the even shares have left over
		if preferred[b.stream] == "" {
			give(b.stream, slices.MaxFunc(hosts[b.stream], func(x, y string) int { return cmp.Compare(room[x], room[y]) }))
		}
	}
	return preferred
}
