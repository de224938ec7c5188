package sim

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// fault disturbs nodes or links for a while, and returns when the disturbance is over.
type fault struct {
	name   string
	strike func(w *world, r *rand.Rand)
}

// disturb starts faults until the world stops, and returns when all are over.
func (w *world) disturb() {
	r := w.chance(forFaults)
	var lasting sync.WaitGroup
	for n := uint64(1); len(w.weights.faults) > 0; n++ {
		select {
		case <-time.After(about(r, w.weights.every)):
		case <-w.over:
		}
		if w.stopping() {
			break
		}
		f, own := w.weights.faults.draw(r), w.chance(forFaults, n)
		w.count(f.name)
		lasting.Go(func() { f.strike(w, own) })
	}
	lasting.Wait()
}

// lasts waits for the duration of a fault.
func (w *world) lasts(r *rand.Rand) { time.Sleep(about(r, w.weights.outage)) }

// take reserves random hosts for a fault, up to the given number. It skips hosts that another fault has reserved.
func (w *world) take(r *rand.Rand, most int) (taken []*host) {
	for _, i := range r.Perm(len(w.hosts)) {
		if h := w.hosts[i]; len(taken) < most && h.take() {
			taken = append(taken, h)
		}
	}
	return taken
}

func (h *host) take() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.busy {
		return false
	}
	h.busy = true
	return true
}

func (h *host) leave() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.busy = false
}

func crashOne(w *world, r *rand.Rand)  { w.crash(r, 1) }
func crashSome(w *world, r *rand.Rand) { w.crash(r, 1+r.IntN(len(w.hosts))) }
func crashAll(w *world, r *rand.Rand)  { w.crash(r, len(w.hosts)) }

// crash crashes several hosts at once, up to the given number. Each host restarts at a different time.
func (w *world) crash(r *rand.Rand, most int) {
	var down sync.WaitGroup
	for _, h := range w.take(r, most) {
		h.crash(r)
		d := about(r, w.weights.outage)
		down.Go(func() {
			time.Sleep(d)
			h.start()
			h.leave()
		})
	}
	down.Wait()
}

func closeOne(w *world, r *rand.Rand) {
	for _, h := range w.take(r, 1) {
		h.shut()
		w.lasts(r)
		h.start()
		h.leave()
	}
}

func pauseOne(w *world, r *rand.Rand) {
	for _, h := range w.take(r, 1) {
		d := about(r, w.weights.outage)
		w.tell("%s stands still for %v", h, d)
		h.pause(d)
		time.Sleep(d)
		h.leave()
	}
}

// slowDisk makes a disk up to 35 times as slow, or hangs it.
func slowDisk(w *world, r *rand.Rand) {
	h := w.hosts[r.IntN(len(w.hosts))]
	by := 1 + 50*r.Float64()
	if by > 35 {
		h.hangFor(between(r, 500*time.Millisecond, 3*time.Second))
		return
	}
	w.tell("the disk of %s is %.0f times as slow", h, by)
	h.setSlow(by)
	w.lasts(r)
	h.setSlow(0)
}

func (h *host) setSlow(by float64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.slow = by
}

// stayAway takes a host down for so long that its replicas are replaced, if the run has automatic repair.
func stayAway(w *world, r *rand.Rand) {
	for _, h := range w.take(r, 1) {
		h.crash(r)
		time.Sleep(w.weights.repair + between(r, time.Second, 5*time.Second))
		if _, ok := w.newest().NodeByID(h.self.ID); ok && w.weights.repair > 0 && slices.ContainsFunc(w.newest().Moving(), func(d state.Desc) bool {
			return !slices.Contains(d.Config.Members, h.self.ID)
		}) {
			w.count("repair")
		}
		h.start()
		h.leave()
	}
}

// slowCopies makes about half of the hosts fetch missing entries slowly, or not at all.
func slowCopies(w *world, r *rand.Rand) {
	for _, h := range w.hosts {
		if r.IntN(2) == 0 {
			d := [...]time.Duration{between(r, 50*time.Millisecond, 800*time.Millisecond), stalled}[r.IntN(2)]
			w.tell("%s takes %v to fetch an entry", h, d)
			h.slowCopies(d)
			defer h.slowCopies(0)
		}
	}
	time.Sleep(between(r, time.Second, 6*time.Second))
}

// stalled stands for a fetch that never ends.
const stalled = time.Hour

// slowCopies makes the host's replicas fetch missing entries one by one, with a delay of d for each. A d of 0 restores
// normal speed.
func (h *host) slowCopies(d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.fetch = d
}

// mute drops all messages of one type between hosts. New claims, and writers that move to a higher term, then stop
// halfway: only the replica on the writer's own node hears of them. Afterwards, a host may crash.
func mute(w *world, r *rand.Rand) {
	kind := [...]replication.Message{replication.Prepare{}, replication.Prepare{}, replication.Begin{}}[r.IntN(3)]
	w.tell("each %T is lost", kind)
	w.net.mute(kind)
	w.lasts(r)
	for _, h := range w.take(r, r.IntN(2)) {
		h.crash(r)
		defer h.leave()
		defer h.start()
	}
	w.net.mute()
	w.tell("no %T is lost any more", kind)
}

// isolate separates the hosts into two groups.
func isolate(w *world, r *rand.Rand) {
	side := make([]bool, len(w.hosts))
	for i := range side {
		side[i] = r.IntN(2) == 0
	}
	w.part(r, "between two sides", func(from, to int) bool { return side[from] != side[to] })
}

// deafen blocks all links to one host, or all from it.
func deafen(w *world, r *rand.Rand) {
	i, in := r.IntN(len(w.hosts)), r.IntN(2) == 0
	w.part(r, "of one host in one direction", func(from, to int) bool { return in && to == i || !in && from == i })
}

// cutOne blocks the links between two hosts.
func cutOne(w *world, r *rand.Rand) {
	a, b := r.IntN(len(w.hosts)), r.IntN(len(w.hosts))
	w.part(r, "between two hosts", func(from, to int) bool { return from == a && to == b || from == b && to == a })
}

// part blocks the selected links for a while.
func (w *world) part(r *rand.Rand, which string, cut func(from, to int) bool) {
	mend := w.cutLinks(func(from, to *host) bool { return cut(from.index, to.index) })
	w.lasts(r)
	mend()
	w.tell("the links %s are mended", which)
}

// lose crashes a host. undo starts it again.
func lose(h *host) (undo func()) {
	h.crash(h.world.chance(forFaults))
	return h.start
}

// cutOff separates a host from all others until undo is called. No host is notified.
func cutOff(h *host) (undo func()) {
	return h.world.cutLinks(func(from, to *host) bool { return from == h || to == h })
}

// cutLinks blocks the selected links until undo is called.
func (w *world) cutLinks(cut func(from, to *host) bool) (undo func()) {
	each := func(by int) {
		for _, from := range w.hosts {
			for _, to := range w.hosts {
				if from != to && cut(from, to) {
					w.net.cut(from.index, to.index, by)
					if by > 0 {
						w.tell("cut from %s to %s", from, to)
					}
				}
			}
		}
	}
	each(1)
	return func() { each(-1) }
}
