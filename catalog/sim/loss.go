package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/replication"
)

// loseDisk loses the disk of a host that is down. The host never runs again.
func (h *host) loseDisk() {
	h.world.tell("the disk of %s is lost", h)
	h.world.ledger.lose(h)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lost, h.busy = true, true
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

// hostsOf lists those hosts of a configuration for which is returns true.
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

// recover is ALTER STREAM … RECOVER FROM. As the statement, it demands that exactly the survivors answer.
func (s *session) recover(ctx context.Context, d catalog.Desc, survivors []*host) error {
	w, named := s.process.host.world, idsOf(survivors)
	reports := s.engine.Reports(ctx, d.ID, d.Config)
	answers := func(n replication.NodeID) bool { _, ok := reports[n]; return ok }
	if d.Config.Majority(answers) || slices.ContainsFunc(d.Config.Nodes(), func(n replication.NodeID) bool { return answers(n) != slices.Contains(named, n) }) {
		return fmt.Errorf("%d replicas answer, and %v are named", len(reports), survivors)
	}
	w.tell("%s recovers stream %d (%q, %v) from %v", s.process, d.ID, d.Name, d.Config, survivors)
	w.recovers(d.ID, survivors)
	_, err := s.catalog.RecoverStream(ctx, d, named)
	if err == nil {
		w.count(fmt.Sprint("recovery from ", min(len(survivors), 3)))
	}
	return err
}

// recoverCatalog is walle recover on a host that is down. Unless the command refuses, the disks of lost are lost. All
// nodes must be down.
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
		if s.StateOf(n.ID) != catalog.NodeDropped && (w.isLost(n.ID) || slices.Contains(lost, w.hostOf(n.ID))) {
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
	w.count("recovery of the catalog")
	if s.Version() < w.newest().Version() {
		w.count("recovery of an old catalog")
	}
	return s.Recover(disk, h.self.ID, named, w.chance(forNonces).Uint64())
}
