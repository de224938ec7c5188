package sim

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

// withStore calls the given function with the ledger's mutex held.
func (w *world) withStore(use func(*objectStore)) {
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()
	use(&w.ledger.store)
}

// cutStore cuts one host or all hosts off from the store, sometimes for longer than any retention.
func cutStore(w *world, r *rand.Rand) {
	hosts := w.hosts
	if r.IntN(2) == 0 {
		hosts = hosts[r.IntN(len(hosts)):][:1]
	}
	change := func(by int) {
		w.tell("outages of the store for %v: %+d", hosts, by)
		w.withStore(func(s *objectStore) {
			for _, h := range hosts {
				s.outages[h] += by
			}
		})
	}
	change(1)
	defer change(-1)
	w.lasts(r)
	if r.IntN(10) == 0 {
		time.Sleep(maxAge + retainEvery)
	}
}

// unmountStore makes one host see an empty store of its own, like the bare directory under a missing mount.
func unmountStore(w *world, r *rand.Rand) {
	h, begun := w.hosts[r.IntN(len(w.hosts))], false
	w.withStore(func(s *objectStore) {
		if begun = s.private == nil && !w.archivist.setting.Load(); begun {
			s.private = map[*host]bucket{h: {}}
		}
	})
	if !begun {
		return
	}
	w.tell("the store is not mounted on %s", h)
	time.Sleep(between(r, time.Second, 3*time.Second))
	w.withStore(func(s *objectStore) { s.private = nil })
	w.tell("the store is mounted on %s again", h)
}

// damageObject loses or alters an object with entries.
func damageObject(w *world, r *rand.Rand) {
	w.withStore(func(s *objectStore) {
		addresses := slices.DeleteFunc(slices.Sorted(maps.Keys(s.shared)), func(a string) bool { return !s.shared[a].verified })
		if len(addresses) == 0 {
			return
		}
		b := s.shared[addresses[r.IntN(len(addresses))]]
		b.data, b.damaged = [...][]byte{nil, garbled(r, b.sent)}[r.IntN(2)], true
		w.tell("%s is damaged, and has %d of %d bytes", b.address, len(b.data), len(b.sent))
	})
}

// mend ends the flaws of the store. Like an operator, it also restores damaged objects and removes garbled records.
func (s *objectStore) mend() {
	s.flaws = storeFlaws{delay: time.Millisecond}
	for address, b := range s.shared {
		if _, _, entries := b.maybeEntries(); b.damaged {
			b.data = b.sent
		} else if !entries && !b.intact() {
			delete(s.shared, address)
		}
	}
}
