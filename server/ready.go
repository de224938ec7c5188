package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/monitor/health"
	"github.com/walle-log/walle/replication"
)

const (
	// readyTimeout is half of the default timeout of a probe in Kubernetes.
	readyTimeout = 500 * time.Millisecond
	// caughtUpTimeout limits how long caughtUp waits for the catalog and for the other replicas.
	caughtUpTimeout = 3 * time.Second
)

// ready returns nil if clients should use this node now, else the reason why not.
func (s *server) ready(ctx context.Context) error {
	if err := s.serves(ctx); err != nil {
		return err
	}
	return s.checkDrained()
}

// noCatalogError says that too few of the nodes that keep the catalog are working. This node itself may be healthy.
type noCatalogError struct{ error }

// readyInRegion is the readiness check for a load balancer whose clients use the independent streams of this node's
// region. Unlike ready, it passes while the catalog is unavailable, as long as the node can serve those streams.
func (s *server) readyInRegion(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout+s.engine.Patience.Pace().Trips(2))
	defer cancel()
	region := make(chan health.Region, 1) // ask in parallel, because an unreachable catalog uses up the whole timeout
	go func() { region <- s.sql.front.Cluster().Health.AskRegion(ctx, s.store.Identity().NodeID) }()
	err := s.ready(ctx)
	if !errors.As(err, new(noCatalogError)) {
		cancel()
		<-region
		return err
	}
	if regional := (<-region).Serves(); regional != nil {
		return fmt.Errorf("%w; and %w", err, regional)
	}
	return s.checkDrained()
}

func (s *server) checkDrained() error {
	if s.catalog.Snapshot().Drained(s.store.Identity().NodeID) {
		return errors.New("this node is drained")
	}
	return nil
}

// serves returns nil if this node can serve clients now, and otherwise the reason why not. The node's certificate must
// be valid, and its disk must have synced recently. A majority of the system stream's replicas must answer, and their
// disks must sync too. Finally, the node must have caught up with the system stream since it started. Until then it
// may not know a stream that was created while it was down.
func (s *server) serves(ctx context.Context) error {
	if s.certs != nil {
		if err := s.certs.Current().CheckExpiry(time.Now()); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout+s.engine.Patience.Pace().Trips(2))
	defer cancel()
	snapshot := s.catalog.Snapshot()
	config := snapshot.System()
	var (
		answering []replication.NodeID
		syncing   map[replication.NodeID]bool
		asking    sync.WaitGroup
	)
	asking.Go(func() { answering = s.engine.Status.Answering(ctx, replication.SystemStream, config) })
	asking.Go(func() { syncing = s.engine.Status.Syncing(ctx, config) })
	synced := s.engine.Status.Synced(ctx, s.store.Identity().NodeID)
	asking.Wait()
	answers := func(n replication.NodeID) bool { return slices.Contains(answering, n) }
	syncs := func(n replication.NodeID) bool { return syncing[n] }
	switch {
	case !synced:
		return errors.New("the disk of this node does not sync: it hangs, or is very slow")
	case !config.Majority(answers):
		return noCatalogError{fmt.Errorf("%d of the %d nodes that keep the catalog answer, and %d are needed: no answer from %s",
			len(answering), len(config.Members), config.Quorum(), catalogNodesExcept(snapshot, answers))}
	case !config.Majority(syncs):
		return noCatalogError{fmt.Errorf("the disks of %d of the %d nodes that keep the catalog sync, and %d are needed: no sync on %s",
			len(syncing), len(config.Members), config.Quorum(), catalogNodesExcept(snapshot, syncs))}
	}
	select {
	case <-s.catalog.CaughtUp():
		return nil
	default:
		return errors.New("this node has started, and is still reading the catalog")
	}
}

// catalogNodesExcept names the nodes that keep the catalog, except those for which the given function returns true.
func catalogNodesExcept(snapshot *state.Snapshot, good func(replication.NodeID) bool) string {
	var names []string
	for _, n := range snapshot.Nodes() {
		if snapshot.System().Has(n.ID) && !good(n.ID) {
			names = append(names, n.Name)
		}
	}
	return strings.Join(names, ", ")
}

// caughtUp returns nil if this node serves, and all its replicas have all committed entries. A rolling restart
// may then stop the next node. A drained node passes: it has nothing to catch up on.
func (s *server) caughtUp(ctx context.Context) error {
	if err := s.serves(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, s.engine.Patience.For(caughtUpTimeout))
	defer cancel()
	snapshot, err := s.catalog.Refresh(ctx)
	if err != nil {
		return fmt.Errorf("this node cannot tell whether its catalog is up to date: %w", err)
	}
	self := s.store.Identity().NodeID
	replicas := make(map[replication.StreamID]replication.Configuration)
	if system := snapshot.System(); system.Has(self) {
		replicas[replication.SystemStream] = system
	}
	for d := range snapshot.Logs() {
		if d.Config.Has(self) {
			replicas[d.ID] = d.Config
		}
	}
	lags := s.engine.Status.Lags(ctx, replicas)
	if len(lags) == 0 {
		return nil
	}
	// This page needs no authentication, so it must not reveal the name of a stream.
	first := slices.MinFunc(lags, func(a, b status.Lag) int { return cmp.Compare(a.Stream, b.Stream) })
	which := fmt.Sprintf("the stream with stream_id %d", first.Stream)
	if first.Stream == replication.SystemStream {
		which = "the catalog"
	}
	return fmt.Errorf("%d of the %d replicas on this node %s not caught up: that of %s %s",
		len(lags), len(replicas), plural.Form(len(lags), "has", "have"), which, first.Reason)
}
