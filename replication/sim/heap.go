package sim

import "github.com/walle-log/walle/replication"

// instant is the true time of the world, in nanoseconds. No machine sees it.
type instant int64

// eventKind says what happens.
type eventKind uint8

const (
	eventDeliver eventKind = iota // envelope arrives at host
	eventTick                     // a timer fires; ref identifies it
	eventSynced                   // the disk of host has finished the sync numbered ref
	eventRead                     // the disk of host answers read ref
	eventClient                   // client ref acts
	eventAbandon                  // the owner of session ref stops waiting for its claim
	eventFault                    // the next random fault is due
	eventRestart                  // host starts again
	eventResume                   // the pause of host ends
	eventRepair                   // outage ref ends
	eventSpace                    // host checks the free space on its disk
	eventMove                     // the members may change
	eventFrame                    // a frame has crossed a link with bandwidth
	eventHeal                     // the healing phase checks its progress
)

// event is something that will happen at a given time. An event is dropped if its host has crashed since it was
// scheduled, which the field life shows.
type event struct {
	at       instant
	kind     eventKind
	host     int32
	life     int32
	ref      uint64
	envelope *parcel
	arrived  func() // of eventFrame
}

// parcel is a message in flight. Its copies share it.
type parcel struct {
	envelope replication.Envelope
	print    string // the message as text when it was sent; only with weights.vigilant
}

// eventQueue holds the future events, in a binary heap of keys that point to them.
type eventQueue struct {
	heap  []key
	slots []event
	free  []int32 // unused slots
	order uint64
}

// A key orders events: the earliest first; at the same time, the one scheduled first.
type key struct {
	at    instant
	order uint64
	slot  int32
}

func (k key) before(o key) bool { return k.at < o.at || k.at == o.at && k.order < o.order }

func (a *eventQueue) push(e event) {
	var slot int32
	if n := len(a.free); n > 0 {
		slot = a.free[n-1]
		a.free = a.free[:n-1]
		a.slots[slot] = e
	} else {
		slot = int32(len(a.slots))
		a.slots = append(a.slots, e)
	}
	a.order++
	a.heap = append(a.heap, key{at: e.at, order: a.order, slot: slot})
	h := a.heap
	for i := len(h) - 1; i > 0; {
		parent := (i - 1) / 2
		if !h[i].before(h[parent]) {
			break
		}
		h[i], h[parent] = h[parent], h[i]
		i = parent
	}
}

// loseMessages takes all messages out of the network.
func (a *eventQueue) loseMessages() {
	const noLife = anyLife - 1
	for _, k := range a.heap {
		if e := &a.slots[k.slot]; e.kind == eventDeliver {
			e.life = noLife
		}
	}
}

func (a *eventQueue) pop() event {
	h := a.heap
	top := h[0]
	n := len(h) - 1
	h[0] = h[n]
	h = h[:n]
	a.heap = h
	for i := 0; ; {
		least := i
		if l := 2*i + 1; l < n && h[l].before(h[least]) {
			least = l
		}
		if r := 2*i + 2; r < n && h[r].before(h[least]) {
			least = r
		}
		if least == i {
			break
		}
		h[i], h[least] = h[least], h[i]
		i = least
	}
	e := a.slots[top.slot]
	a.slots[top.slot].envelope = nil
	a.free = append(a.free, top.slot)
	return e
}
