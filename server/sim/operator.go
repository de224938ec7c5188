package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// operator administers the cluster with the documented commands. A run has one operator, who does one thing at a time
// while clients and other faults go on.
type operator struct{ client }

func newOperator(w *world, r *rand.Rand) *operator { return &operator{client{world: w, random: r}} }

// operate wraps a task of the operator as a fault. The fault is skipped while the operator is busy. A task may need a
// working cluster, so it can outlast the other faults.
func operate(task func(*operator)) func(*world, *rand.Rand) {
	return func(w *world, r *rand.Rand) {
		if w.operating.CompareAndSwap(false, true) {
			w.calls.start("the operator's task", func() {
				defer w.operating.Store(false)
				task(newOperator(w, r))
			})
		}
	}
}

// commandTimeout limits each command of the operator, and retryAfter is the pause before the next try.
const (
	commandTimeout = 5 * time.Second
	retryAfter     = 200 * time.Millisecond
)

// try runs a command on a random node, and reports whether it has succeeded.
func (o *operator) try(command func(context.Context) error) bool {
	hosts := o.world.living()
	p := hosts[o.random.IntN(len(hosts))].running()
	if p == nil || !p.connect() {
		return false
	}
	defer p.sessions.Done()
	o.session = newSession(p)
	ctx, cancel := context.WithTimeout(p.serving, commandTimeout)
	defer cancel()
	return command(ctx) == nil
}

// retry repeats a command until it succeeds, or the run has failed.
func (o *operator) retry(command func(context.Context) error) {
	for !o.try(command) && !o.world.failed() {
		time.Sleep(retryAfter)
	}
}

// setState is ALTER NODE, or DROP NODE with FORCE.
func (o *operator) setState(h *host, to state.NodeState) {
	o.world.tell("the operator wants %s to be %v", h, to)
	o.retry(func(ctx context.Context) error {
		s, err := o.session.catalog.Refresh(ctx)
		if err == nil && s.StateOf(h.self.ID) != to {
			_, err = o.session.catalog.Statements.ChangeNode(ctx, h.self.Name, to, true)
		}
		return err
	})
}

// drain drains a node for a while. Afterwards the node becomes active again, or is removed if the drain has completed.
func (o *operator) drain() {
	w := o.world
	hosts := w.living()
	h := hosts[o.random.IntN(len(hosts))]
	o.setState(h, state.NodeDraining)
	w.count("drain")
	left := w.within(between(o.random, time.Second, 6*time.Second), func() []string {
		if w.newest().Drained(h.self.ID) {
			return nil
		}
		return []string{h.String()}
	})
	if left != nil || o.random.IntN(3) == 0 || !h.take() || !o.remove(h) {
		o.setState(h, state.NodeActive)
	}
}

// remove drops a reserved node without FORCE and wipes its disk, unless the cluster refuses that.
func (o *operator) remove(h *host) (dropped bool) {
	o.retry(func(ctx context.Context) error {
		s, err := o.session.catalog.Refresh(ctx)
		if err != nil {
			return err
		}
		if dropped = s.StateOf(h.self.ID) == state.NodeDropped; !dropped && s.Drained(h.self.ID) {
			h.leaving.Store(true)
			dropped, err = o.session.catalog.Statements.ChangeNode(ctx, h.self.Name, state.NodeDropped, false)
		}
		// Give up if the node is in use: it has copies from before a recovery, or has got a replica meanwhile.
		if engine.KindOf(err) == engine.KindNodeInUse && o.session.process.host != h {
			return nil
		}
		return err
	})
	if !dropped {
		h.leave()
		return false
	}
	h.shut()
	h.wipe()
	o.world.count("removal of a drained node")
	o.addNode()
	return true
}

// discard tells a node to delete a copy that it has set aside, if any node has one.
func (o *operator) discard() {
	w := o.world
	o.try(func(ctx context.Context) error {
		s := o.session.catalog.Snapshot()
		kept := o.session.catalog.Copies.SetAside(ctx, s, nil)
		for _, n := range s.Nodes() {
			if ids := slices.Sorted(maps.Keys(kept[n.ID])); len(ids) > 0 {
				id := ids[0]
				w.tell("the operator discards the copy of stream %d on %s", id, n.Name)
				w.ledger.name(w.hostOf(n.ID), id, w.now()+commandTimeout+deadTime)
				if o.session.catalog.Copies.Discard(ctx, s, n, id) == nil {
					w.ledger.name(w.hostOf(n.ID), id, w.now())
					w.count("discarded copy")
				}
				return nil
			}
		}
		return nil
	})
}

// replace loses the disk of a node, drops the node, and adds a new one.
func (o *operator) replace() {
	w := o.world
	for _, h := range w.take(o.random, 1) {
		if system := w.newest().System(); len(system.Members) < 3 || system.Old != nil || slices.ContainsFunc(system.Members, w.isLost) {
			h.leave() // skip this host, because losing it might cost the catalog its majority
			return
		}
		h.crash(o.random)
		h.loseDisk()
		w.lasts(o.random)
		o.setState(h, state.NodeDropped)
		w.count("lost disk")
		o.retry(o.rescue)
		o.addNode()
	}
}

// addNode lets a spare host join, if there is one.
func (o *operator) addNode() {
	w := o.world
	for _, h := range w.hosts[w.weights.hosts+w.weights.joining:] {
		if h.spare() {
			o.retry(func(ctx context.Context) error { return o.session.catalog.Statements.Admit(ctx, h.self) })
			h.start()
			h.leave()
			w.count("replacement")
			return
		}
	}
}

// rescue recovers the streams that have lost a majority of their disks, and drops those that have lost all. It returns
// nil if it has found no such stream.
func (o *operator) rescue(ctx context.Context) error {
	s, err := o.session.catalog.Refresh(ctx)
	if err != nil {
		return err
	}
	for d := range s.Logs() {
		survivors := o.world.hostsOf(d.Config, func(h *host) bool { return !o.world.isLost(h.self.ID) })
		if !needsRecovery(d.Config, survivors) {
			continue
		}
		// Return an error, so that the caller tries again and checks whether the recovery has worked.
		err = fmt.Errorf("stream %q has no majority", d.Name)
		switch o.name = d.Name; {
		case !errors.Is(o.session.recover(ctx, d, survivors), errNothingLeft):
		case madeBy(d) == 0: // the clients do not know this stream
			_, _ = o.session.catalog.Statements.Drop(ctx, catalog.DropRequest{Ref: d.Ref(), Cascade: true})
		default:
			o.drop()
		}
	}
	return err
}

// needsRecovery reports whether a stream cannot go on with survivors alone.
func needsRecovery(c replication.Configuration, survivors []*host) bool {
	return !established(c).Majority(func(n replication.NodeID) bool { return slices.Contains(idsOf(survivors), n) })
}

// established returns c without the members that a running change adds. If those new members are lost, the cluster
// reverts the change, so no recovery is needed.
func established(c replication.Configuration) replication.Configuration {
	if c.Old != nil {
		return replication.Configuration{Members: c.Old}
	}
	return c
}

// stream returns the name of a random stream, waiting until one exists. It returns "" if the run stops first.
func (o *operator) stream() string {
	for !o.world.stopping() {
		if all := slices.Collect(o.world.newest().Streams()); len(all) > 0 {
			return all[o.random.IntN(len(all))].Name
		}
		time.Sleep(retryAfter)
	}
	return ""
}

// giveUp takes a majority of a stream's members down, and recovers the stream without them. Then they come back with
// their data. A change of members may have begun just before: then more replicas are left, and some have gaps.
func (o *operator) giveUp() {
	w, name := o.world, o.stream()
	if o.random.IntN(2) == 0 {
		for _, h := range w.hosts {
			h.slowCopies(stalled)
			defer h.slowCopies(0)
		}
		o.moveAway(name)
		time.Sleep(about(o.random, 10*w.weights.delay))
	}
	s := w.newest()
	d, ok := s.Stream(name)
	if !ok {
		return
	}
	var gone []*host
	survives := func(h *host) bool { return !slices.Contains(gone, h) && !w.isLost(h.self.ID) }
	members := w.hostsOf(established(d.Config), survives)
	o.random.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	for _, h := range members {
		gone = append(gone, h)
		if needsRecovery(s.System(), w.hostsOf(s.System(), survives)) || w.hostsOf(d.Config, survives) == nil || !h.take() {
			gone = gone[:len(gone)-1]
			continue
		}
		defer h.leave()
		if survivors := w.hostsOf(d.Config, survives); needsRecovery(d.Config, survivors) {
			o.recoverWithout(d, gone, survivors)
			for range 3 * o.random.IntN(2) {
				time.Sleep(about(o.random, 50*time.Millisecond))
				o.discard()
			}
			return
		}
	}
}

// moveAway begins to move a stream to up to three nodes that have no replica of it.
func (o *operator) moveAway(name string) {
	o.try(func(ctx context.Context) error {
		d, _ := o.session.catalog.Snapshot().Stream(name)
		var members []string
		for _, h := range o.world.living() {
			if !d.Config.Has(h.self.ID) && len(members) < 3 {
				members = append(members, h.self.Name)
			}
		}
		_, err := o.session.catalog.Statements.AlterStream(ctx, catalog.AlterRequest{Name: name, Place: &state.Placement{Members: members}})
		return err
	})
}

// recoverWithout recovers a stream while the hosts in the list gone are down. It restarts them only when all running
// nodes know of the recovery. Otherwise they could form a majority with a node that has not heard of it.
func (o *operator) recoverWithout(d state.Desc, gone, survivors []*host) {
	w := o.world
	for _, h := range gone {
		h.crash(o.random)
		defer h.start()
	}
	asked := len(w.history.recoveriesSoFar())
	for range 5 {
		if o.try(func(ctx context.Context) error { return o.session.recover(ctx, d, survivors) }) {
			break
		}
		time.Sleep(retryAfter)
	}
	if len(w.history.recoveriesSoFar()) == asked {
		return
	}
	w.within(commandTimeout, func() (behind []string) {
		for _, p := range w.processes() {
			if _, c := p.parts(); c != nil {
				if now, ok := c.Snapshot().StreamByID(d.ID); ok && now.Config.Number <= d.Config.Number && !now.IsRecovering() {
					behind = append(behind, p.String())
				}
			}
		}
		return behind
	})
}

// loseMajority loses a majority of the disks that hold the catalog, and recovers the cluster from one node. That node
// may have been down for a while, and may have missed the move of a stream.
func (o *operator) loseMajority() {
	w := o.world
	_, again := w.history.catalogRecovered()
	if again || len(w.living()) < 2 || slices.ContainsFunc(w.hosts[:w.weights.hosts+w.weights.joining], (*host).spare) {
		return
	}
	for _, survivor := range w.take(o.random, 1) {
		survivor.crash(o.random)
		if o.random.IntN(3) > 0 {
			o.moveAway(o.stream())
			time.Sleep(between(o.random, 0, 4*time.Second))
		}
		others := slices.DeleteFunc(w.living(), func(h *host) bool { return h == survivor })
		for _, h := range others {
			for !h.take() {
				time.Sleep(retryAfter)
			}
		}
		o.recoverCluster(survivor, others)
	}
}

// recoverCluster stops all other hosts, and loses enough of their disks that the catalog has no majority. Then it goes
// on with the catalog of survivor, if "walle recover" accepts that. The caller has reserved all the hosts.
func (o *operator) recoverCluster(survivor *host, others []*host) {
	w := o.world
	system := w.newest().System()
	var lost []*host
	for _, i := range o.random.Perm(len(others)) {
		h := others[i]
		h.crash(o.random)
		left := w.hostsOf(system, func(h *host) bool { return !slices.Contains(lost, h) && !w.isLost(h.self.ID) })
		if system.Has(h.self.ID) && !needsRecovery(system, left) {
			lost = append(lost, h)
		}
	}
	left := w.hostsOf(system, func(h *host) bool { return !slices.Contains(lost, h) && !w.isLost(h.self.ID) })
	if !needsRecovery(system, left) || survivor.recoverCatalog(lost) != nil {
		lost = nil
	}
	survivor.start()
	if _, c := survivor.running().parts(); lost != nil {
		select {
		case <-c.CaughtUp():
		case <-time.After(healing / 2):
			w.fail("a recovered node serves", "%s has not caught up after %v", survivor, healing/2)
		}
	}
	survivor.leave()
	for _, h := range others {
		if !slices.Contains(lost, h) {
			h.start()
			h.leave()
		}
	}
	for _, h := range w.hosts {
		// The survivor may not have known this host, or may have missed its DROP NODE.
		if lost != nil && w.isLost(h.self.ID) {
			o.setState(h, state.NodeDropped)
		}
	}
	for range lost {
		o.addNode()
	}
	for _, h := range w.living() {
		if w.newest().StateOf(h.self.ID) == state.NodeDraining { // the survivor has missed the end of a drain
			o.setState(h, state.NodeActive)
		}
	}
	o.retry(o.rescue)
}

// trimHoles trims the streams beyond the entries that no disk has any more.
func (o *operator) trimHoles(ctx context.Context) error {
	for d := range o.session.catalog.Snapshot().Logs() {
		if hole := o.world.hole(d); hole > 0 {
			o.name = d.Name
			if d.Consumer != nil {
				_ = o.session.catalog.Statements.DropConsumer(ctx, d.Name, nil)
			} else if madeBy(d) == 0 { // the clients do not know this stream
				_, _ = o.session.trim(ctx, d.Name, hole+1)
			} else {
				o.trimTo(hole + 1)
			}
		}
	}
	return ctx.Err()
}
