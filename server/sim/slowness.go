package sim

import (
	"context"
	"fmt"
	"time"

	"github.com/walle-log/walle/replication/tenure"
)

// pingEvery is the ping interval of the real transport.
const pingEvery = time.Second

// slowDown makes all nodes slow until the clients stop.
func (w *world) slowDown(s tenure.Slowness) {
	w.tell("all nodes become slow: %v", s)
	w.slowness.Store(&s)
	for _, h := range w.hosts {
		w.calls.start(fmt.Sprint(h, " pings"), h.ping)
		if s.Stall > 0 {
			w.calls.start(fmt.Sprint(h, " stutters"), func() { h.stutter(s.Stall) })
		}
	}
}

// stutter lets the host stand still for about four fifths of the time.
func (h *host) stutter(longest time.Duration) {
	r := h.world.chance(forFaults, uint64(h.index))
	for time.Sleep(between(r, 0, longest)); !h.world.stopping(); {
		stall := between(r, longest/2, longest)
		h.pause(stall)
		time.Sleep(stall + longest/5)
	}
}

// ping measures the round trips of the host's processes, as the real transport does.
func (h *host) ping() {
	for ; !h.world.stopping(); time.Sleep(pingEvery) {
		h.sleepPaused()
		p, sent := h.running(), time.Now()
		if p == nil {
			continue
		}
		for _, peer := range p.others() {
			go func() {
				if ok, _ := ask(p.over, p, peer, "ping", nil, func(context.Context, *process) (bool, error) { return true, nil }); ok {
					p.gauge.Observe(peer, time.Since(sent))
				}
			}()
		}
	}
}
