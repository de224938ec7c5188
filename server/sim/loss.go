package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/store/memstore"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// loseDisk loses the disk of a host that is down. The host never runs again.
func (h *host) loseDisk() {
	h.world.tell("the disk of %s is lost", h)
	h.world.ledger.lose(h)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lost, h.busy = true, true
}

// wipe empties the disk of a host that is down, because the cluster has said that it no longer needs that disk. That
// counts as a deletion by the program, except for the copies that a recovery has given up.
func (h *host) wipe() {
	for _, c := range h.voidCopies() {
		h.world.ledger.name(h, c, h.world.now())
	}
	h.world.ledger.changed(h, &memstore.Store{}, nil)
	h.loseDisk()
}

// voidCopies lists the streams of which the host, which is down, may have a copy from before a recovery.
func (h *host) voidCopies() (streams []replication.StreamID) {
	known := described(h.world.newest())
	keys, _ := h.state.streams.Streams()
	for _, key := range keys {
		l, _, _ := h.state.streams.Load(key)
		if d, ok := known[node.StreamOf(key)]; !ok || l.State.Config.Number < d.Config.Recovered {
			streams = append(streams, node.StreamOf(key))
		}
	}
	return streams
}

func (w *world) isLost(id replication.NodeID) bool {
	h := w.hostOf(id)
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lost
}

// spare reports whether the host has never run.
func (h *host) spare() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lives == 0
}

// living lists the hosts that have run and still have their disks.
func (w *world) living() []*host {
	return slices.DeleteFunc(slices.Clone(w.hosts), func(h *host) bool { return h.spare() || w.isLost(h.self.ID) })
}

// hostsOf lists those hosts of a configuration that satisfy the given condition.
func (w *world) hostsOf(c replication.Configuration, is func(*host) bool) (hosts []*host) {
	for _, n := range c.Nodes() {
		if h := w.hostOf(n); is(h) {
			hosts = append(hosts, h)
		}
	}
	return hosts
}

func idsOf(hosts []*host) (ids []replication.NodeID) {
	for _, h := range hosts {
		ids = append(ids, h.self.ID)
	}
	return ids
}

// recover simulates ALTER STREAM … RECOVER FROM. Like the statement, it requires that exactly the named members
// answer, and adds the former members that have a copy.
func (s *session) recover(ctx context.Context, d state.Desc, named []*host) error {
	w := s.process.host.world
	reports := s.engine.Reports(ctx, d.ID, d.Config)
	answers := func(n replication.NodeID) bool { _, ok := reports[n]; return ok }
	if d.IsRecovering() || d.Config.Majority(answers) || !slices.Equal(w.hostsOf(d.Config, func(h *host) bool { return answers(h.self.ID) }), named) {
		return fmt.Errorf("%d replicas answer, and %v are named", len(reports), named)
	}
	survivors := slices.Concat(named, s.formerMembers(ctx, d))
	if len(survivors) == 0 && !d.Extent().Empty() {
		w.count("recovery from the archive")
		survivors = []*host{s.process.host}
	}
	if len(survivors) == 0 {
		return errNothingLeft
	}
	w.tell("%s recovers stream %d (%q, %v) from %v", s.process, d.ID, d.Name, w.describe(d.Config), survivors)
	w.recovers(d.ID, survivors)
	_, err := s.catalog.Statements.RecoverStream(ctx, d, slices.Sorted(slices.Values(idsOf(survivors))))
	if err == nil {
		w.count(fmt.Sprint("recovery from ", min(len(survivors), 3)))
	}
	return err
}

var errNothingLeft = errors.New("no node has a copy of the stream")

// formerMembers lists the other hosts that answer, and have a copy with which a stream can go on.
func (s *session) formerMembers(ctx context.Context, d state.Desc) (hosts []*host) {
	snapshot := s.catalog.Snapshot()
	others := slices.DeleteFunc(snapshot.Remaining(), func(n replication.NodeID) bool { return d.Config.Has(n) || !s.process.reaches(n) })
	if len(others) == 0 {
		return nil
	}
	reports := s.engine.ReportsOf(ctx, d.ID, d.Config, others)
	kept := s.catalog.Copies.SetAside(ctx, snapshot, []replication.StreamID{d.ID})
	for _, n := range others {
		if _, ok := reports[n]; ok || slices.ContainsFunc(kept[n][d.ID], engine.Copy.Usable) {
			hosts = append(hosts, s.process.host.world.hostOf(n))
		}
	}
	return hosts
}

// recoverCatalog simulates "walle recover" on this host. All nodes must be down. Unless the command refuses, the given
// hosts lose their disks for good.
func (h *host) recoverCatalog(lost []*host) error {
	w := h.world
	disk := newDisk(h, h.state)
	defer func() { h.leaveDisk(disk.last()) }()
	s, err := catalog.Inspect(disk, disk, w.founders())
	if err != nil {
		return err
	}
	var named []replication.NodeID
	for _, n := range s.Nodes() {
		if s.StateOf(n.ID) != state.NodeDropped && (w.isLost(n.ID) || slices.Contains(lost, w.hostOf(n.ID))) {
			named = append(named, n.ID)
		}
	}
	remains := func(n replication.NodeID) bool { return !slices.Contains(named, n) }
	switch {
	case s.Without(named).Catalog:
		return errors.New("a majority of the nodes with the catalog is left")
	case !s.System().Has(h.self.ID) && (s.Version() == 0 || slices.ContainsFunc(s.System().Nodes(), remains)):
		return errors.New("another node has a better copy of the catalog")
	}
	for _, l := range lost {
		l.loseDisk()
	}
	w.tell("the cluster is recovered from %s, which has version %d of the catalog", h, s.Version())
	w.recovers(replication.SystemStream, w.living())
	w.ledger.sightings.forget()
	w.ledger.firsts.forget()
	w.count("recovery of the catalog")
	if s.Version() < w.newest().Version() {
		w.count("recovery of an old catalog")
	}
	var joined []state.Node
	for _, other := range w.living() {
		if _, known := s.NodeByID(other.self.ID); !known && w.newest().StateOf(other.self.ID) != state.NodeDropped {
			joined = append(joined, other.self)
		}
	}
	defer w.ledger.excuse(h, replication.SystemStream, w.now()) // the recovery undoes a DROP that may have failed
	return catalog.Recover(s, disk, h.self.ID, named, joined, w.chance(forNonces).Uint64())
}
