package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
	"github.com/walle-log/walle/sequencer"
)

// healing limits how long the cluster may take to recover after the last fault.
const healing = time.Minute

// heal ends all faults, waits until all calls have ended, and then demands that everything
// works.
func (w *world) heal() {
	w.tell("nothing disturbs any more")
	w.net.mend()
	w.withStore((*objectStore).mend)
	if left := w.within(healing, w.mending(w.calls.left)); len(left) > 0 {
		w.fail("every call ends", "after %v there are still\n%s", healing, strings.Join(left, "\n"))
		return
	}
	if differ := w.within(healing, w.differ); len(differ) > 0 {
		w.fail("nodes agree", "after %v\n%s", healing, strings.Join(differ, "\n"))
		return
	}
	// Wait for the last messages of crashed nodes, and then for changes of members, which may begin when a node is
	// back. An append to a shared stream can fail during such a change, if its sequencer loses the claim to the node
	// that changes the members.
	time.Sleep(time.Until(w.net.quiet()))
	if left := w.within(healing, w.mending(w.unsettled)); len(left) > 0 {
		w.fail("copies settle", "after %v\n%s", healing, strings.Join(left, "\n"))
		return
	}
	if left := w.within(healing, w.storeMissed); len(left) > 0 {
		w.fail("the archive settles", "after %v\n%s", healing, strings.Join(left, "\n"))
	}
	hosts := w.living()
	last := &client{world: w, random: w.chance(forHealing), patient: true}
	// After a crash, a node may have an uncommitted change in its catalog log. The next change of the catalog decides
	// whether that one takes effect, so make a change first.
	last.use(hosts[0], "last")
	for i := range max(len(hosts), w.weights.names) { // each host and each name at least once
		last.use(hosts[i%len(hosts)], names[i%w.weights.names])
	}
	w.setRoom(node.RoomLow) // consumers and retention must work on nearly full disks, because they free the space
	w.healConsumers()
	if old := w.within(maxAge+3*retainEvery, w.old); len(old) > 0 {
		w.fail("old entries go", "%s", strings.Join(old, "\n"))
	}
	w.setRoom(node.RoomEnough)
	if w.archivist != nil {
		w.archivist.heal()
	}
	if w.keyClient != nil {
		w.keyClient.heal()
	}
}

// mending wraps the function find, so that each call also lets an operator repair the streams that have lost disks or
// entries for good.
func (w *world) mending(find func() []string) func() []string {
	o := newOperator(w, w.chance(forHealing, 1))
	return func() []string {
		if w.archivist != nil {
			o.try(o.repeatLost)
		}
		found := find()
		if len(found) > 0 && (len(w.history.recoveriesSoFar()) > 0 || slices.ContainsFunc(idsOf(w.hosts), w.isLost)) {
			time.Sleep(retryAfter)
			o.try(o.trimHoles)
			if !w.operating.Load() {
				o.try(o.rescue)
			}
		}
		return found
	}
}

// old lists the replicas that still have entries although their stream has a retention.
func (w *world) old() (found []string) {
	for _, h := range w.living() {
		e, c := h.running().parts()
		for d := range c.Snapshot().Streams() {
			known, hosted := e.Known(d.ID)
			if !hosted || d.Retention.Age == 0 {
				continue
			}
			here, err := e.Readable(context.Background(), engine.ReadRequest{Stream: d.ID, Config: d.Config, Local: true})
			if err == nil && here.First <= known.Commit {
				found = append(found, fmt.Sprintf("%s keeps the entries %d..%d of stream %q, which are older than %v", h, here.First, known.Commit, d.Name, d.Retention.Age))
			}
		}
	}
	return found
}

// use demands that a stream can be created, claimed, written and read.
func (c *client) use(h *host, name string) {
	c.session, c.name = newSession(h.running()), name
	was, _ := c.session.catalog.Snapshot().Stream(name)
	for _, step := range []func(){c.create, c.claim, c.insert, func() { c.read(true) }, c.release} {
		before := len(c.world.history.statements)
		d, shared := c.sharedStream()
		step()
		// The catalog's log may keep just one change here, so even a healthy node can fall behind the start of the
		// log. The node then cannot know the outcome of its own change. It must know the outcome of a second try.
		if made := c.world.history.statements[before:]; len(made) == 1 && errors.Is(made[0].err, catalog.ErrOutcomeMissed) {
			before++
			step()
		}
		sequencerSeemsDead := false
		for _, s := range c.world.history.statements[before:] {
			// The name is reserved because its former stream was renamed, and has consumers.
			if engine.KindOf(s.err) == engine.KindNameReserved {
				return
			}
			if s.verb == read && engine.KindOf(s.err) == engine.KindTrimmed && c.world.archivist != nil && !c.world.weights.unlimited {
				continue // retention has overtaken a read of the archive
			}
			if s.verb == insert && s.outcome == unknown && shared && c.world.net.outlasts(d.Lease, s) {
				sequencerSeemsDead = true
				continue
			}
			if sequencerSeemsDead && errors.Is(s.err, sequencer.ErrBehind) {
				continue
			}
			// A node is right to claim a stream whose lease has ended: to change its members, or to answer a read.
			if s.verb == insert && s.outcome == unknown && !shared && c.world.net.outlasts(was.Lease, s) {
				return
			}
			if s.outcome != done && s.outcome != exists && !sequencer.IsConflict(s.err) && // a unique key may be taken
				!(shared && (s.verb == claim || s.verb == release)) {
				c.world.fail("all works again", "%v", s)
			}
		}
	}
}

// strays lists the replicas on the process's disk whose streams do not exist. After a recovery of the catalog, it
// skips older streams, because the catalog may have lost such a stream or its DROP.
func (p *process) strays(s *state.Snapshot) (found []string) {
	ids, _ := p.disk.Streams()
	at, recovered := p.host.world.history.catalogRecovered()
	for _, key := range ids {
		id := node.StreamOf(key)
		if _, ok := s.StreamByID(id); !ok && id != replication.SystemStream && !(recovered && p.host.world.ledger.began(id) < at) {
			found = append(found, fmt.Sprintf("%s has a replica of stream %d, which was dropped", p, id))
		}
	}
	return found
}

// within waits until the function find returns nothing, or until d has passed. It returns the last result of find.
func (w *world) within(d time.Duration, find func() []string) []string {
	for end := time.Now().Add(d); ; time.Sleep(100 * time.Millisecond) {
		if found := find(); len(found) == 0 || time.Now().After(end) {
			return found
		}
	}
}

// differ lists the differences between the nodes' catalogs, and between the catalogs and
// the disks.
func (w *world) differ() (found []string) {
	var first *state.Snapshot
	for _, h := range w.living() {
		_, c := h.running().parts()
		now := c.Snapshot()
		if first == nil {
			first = now
		}
		if now.Version() != first.Version() || !slices.Equal(namesIn(now), namesIn(first)) {
			found = append(found, fmt.Sprintf("%s has version %d of the catalog, and %s has other names in version %d", h, now.Version(), w.living()[0], first.Version()))
		}
		found = append(found, h.running().strays(now)...)
	}
	return found
}

func namesIn(s *state.Snapshot) (list []string) {
	for d := range s.Streams() {
		list = append(list, d.Name+" "+d.Lease.String())
	}
	return list
}
