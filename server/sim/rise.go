package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// riseInVain makes a writer try to rise, that is, to move to a higher term without giving up its claim. The writer
// never gets that term, and its client is told a term in the meantime. Random faults almost never produce this
// sequence:
//
//  1. A client claims a stream on a node without a replica of it. The answer is late, as when the catalog is slow.
//  2. Each Prepare is lost. A rival claims on a member, where only its own replica promises, and gives up.
//  3. The writer hears of that promise, and tries to rise. Its client gets the answer, and goes away.
func riseInVain(w *world, r *rand.Rand) {
	for d := range w.newest().Streams() {
		processes := w.processes()
		member := func(p *process) bool { return d.Config.Has(p.host.self.ID) }
		in, out := slices.IndexFunc(processes, member), slices.IndexFunc(processes, func(p *process) bool { return !member(p) })
		if in < 0 || out < 0 || len(d.Config.Members) < 3 || madeBy(d) == 0 {
			continue
		}
		rival := &client{world: w, timeout: 200 * time.Millisecond, random: rand.New(rand.NewPCG(r.Uint64(), 0))}
		claim := func(c *client) { c.claimBy(engine.Force) }
		writer := &client{world: w, random: r, stall: func() {
			w.count("rise in vain")
			w.tell("each Prepare is lost")
			w.net.mute(replication.Prepare{})
			time.AfterFunc(2*time.Second, func() { w.net.mute() })
			w.calls.start("a rival claims", func() { rival.with(processes[in], d.Name, claim) })
			time.Sleep(1500 * time.Millisecond)
		}}
		w.calls.start("a writer rises in vain", func() { writer.with(processes[out], d.Name, claim) })
		return
	}
}
