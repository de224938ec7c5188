package sim

import (
	"slices"
	"time"
)

// minority holds the members whose faults continue during healing. The other members must elect a writer, commit, and
// agree on the log without them, within the usual limits. Only then is the minority repaired, so that its disks can
// be checked too.
//
// A member that is down is the easy case. A member that half works may still answer probes, or keep claiming, and so
// hold up a majority that would do well without it.
type minority struct {
	hosts []*host
	mends []func()
}

// lastingFaults are the ways in which a member stays broken. Each fault returns a function that repairs it.
var lastingFaults = [...]struct {
	name   string
	strike func(*host) (mend func())
}{
	{"stays down", func(h *host) func() { h.crash(); return h.start }},
	{"stays cut off", (*host).cutOff},
	{"stays deaf", func(h *host) func() { return h.world.cutLinks(func(_, to *host) bool { return to == h }) }},
	{"stays mute", func(h *host) func() { return h.world.cutLinks(func(from, _ *host) bool { return from == h }) }},
	{"keeps a broken link", (*host).cutOneLink},
	{"keeps a hung disk", (*host).hangDisk},
}

// strike gives as many members a lasting fault as a majority can spare.
func (m *minority) strike(w *world) {
	for _, i := range w.rand.Perm(len(w.hosts)) {
		if h := w.hosts[i]; h.member && !h.paused && len(m.hosts) < w.spare() {
			fault := lastingFaults[w.rand.IntN(len(lastingFaults))]
			if w.trace.on {
				w.tracef("%v %s", h.id, fault.name)
			}
			w.covered(pathStaysBroken)
			m.hosts, m.mends = append(m.hosts, h), append(m.mends, fault.strike(h))
		}
	}
}

func (m *minority) has(h *host) bool { return slices.Contains(m.hosts, h) }

func (m *minority) mend() {
	for _, mend := range m.mends {
		mend()
	}
	*m = minority{}
}

func (w *world) cutLinks(cut func(from, to *host) bool) (mend func()) {
	var o outage
	for _, from := range w.hosts {
		for _, to := range w.hosts {
			if from != to && cut(from, to) {
				w.link(from.index, to.index).cut++
				o.links = append(o.links, from.index*len(w.hosts)+to.index)
			}
		}
	}
	return func() { o.end(w) }
}

func (h *host) cutOff() (mend func()) {
	return h.world.cutLinks(func(from, to *host) bool { return from == h || to == h })
}

// cutOneLink separates h from the next host.
func (h *host) cutOneLink() (mend func()) {
	next := h.world.hosts[(h.index+1)%len(h.world.hosts)]
	return h.world.cutLinks(func(from, to *host) bool { return (from == h && to == next) || (from == next && to == h) })
}

// hangDisk makes the disk of h hang, so that none of its syncs or reads finishes.
func (h *host) hangDisk() (mend func()) {
	h.hung = true
	return func() { h.hung = false }
}

// hungRetry is how often an operation on a hung disk checks whether it can finish.
const hungRetry = 100 * time.Millisecond

// waitsForDisk postpones e if it is the answer of a disk that hangs.
func (h *host) waitsForDisk(e *event) bool {
	waits := h.hung && (e.kind == eventSynced || e.kind == eventRead)
	if waits {
		h.world.schedule(hungRetry, *e)
	}
	return waits
}
