package recovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/grpcnet"
	"github.com/walle-log/walle/server"
)

// read reads the catalog as this node has it (R2).
func (r *recovery) read() error {
	id := r.store.Identity()
	r.self = grpcnet.Peer{ID: id.NodeID, Name: id.Name}
	founders, err := server.Founders(r.store)
	if err != nil {
		return err
	}
	r.catalog, err = catalog.Inspect(r.store, r.store, founders)
	if err != nil {
		return fmt.Errorf("the copy of the catalog on node %s is not complete, so use another remaining node: %w", r.self.Name, err)
	}
	return nil
}

// findLost finds the nodes that --lost names (R3).
func (r *recovery) findLost() (lost []replication.NodeID, err error) {
	for _, name := range r.lost {
		n, ok := r.catalog.Node(name)
		switch {
		case !ok:
			return nil, fmt.Errorf("--lost %s: there is no such node. The nodes are %s", name, r.names(r.nodes()))
		case n.ID == r.self.ID:
			return nil, fmt.Errorf("--lost %s: that is the node of this data directory", name)
		}
		lost = append(lost, n.ID)
	}
	return lost, nil
}

// checkCopies returns an error if another remaining node may have a newer catalog (R4). Members of the system stream,
// which stores the catalog, have all changes, while other nodes only save the catalog soon after a change. A node of an
// older release may have replicas and no catalog at all. The parameter useless lists the nodes whose copies do not
// count, because they are lost or have missed a recovery.
func (r *recovery) checkCopies(useless []replication.NodeID) error {
	if r.catalog.System().Has(r.self.ID) {
		return nil
	}
	better := slices.DeleteFunc(slices.Clone(r.catalog.System().Nodes()), func(n replication.NodeID) bool { return slices.Contains(useless, n) })
	switch {
	case len(better) > 0:
		return fmt.Errorf("node %s keeps no replica of the catalog. Run the command on one of %s", r.self.Name, r.names(better))
	case r.catalog.Version() > 0:
		return nil
	}
	streams, err := r.store.Streams()
	if namesake, ok := r.catalog.Node(r.self.Name); err == nil && (len(streams) == 0 || ok && namesake.ID != r.self.ID) {
		return fmt.Errorf("node %s has not saved the catalog yet. Run the command on another remaining node", r.self.Name)
	}
	return err
}

// outdated returns the nodes of --keep that have missed an earlier recovery which this node's catalog includes.
func (r *recovery) outdated(kept []keptNode) (ids []replication.NodeID) {
	for _, n := range kept {
		if n.followed < r.catalog.System().Recovered {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// findJoined returns the nodes of --keep that the catalog does not know (R5).
func (r *recovery) findJoined(kept []keptNode, lost []replication.NodeID) (joined []state.Node, err error) {
	for _, n := range kept {
		namesake, taken := r.catalog.Node(n.Name)
		switch {
		case slices.ContainsFunc(kept, func(other keptNode) bool { return other.Name == n.Name && other.ID != n.ID }):
			return nil, fmt.Errorf("--keep names two nodes %s. Give only the one that has joined last", n.Name)
		case slices.Contains(lost, n.ID) || r.catalog.HasLeft(n.ID):
			return nil, fmt.Errorf("--keep %s: that node is named in --lost, or was dropped", n.text)
		case n.followed > r.catalog.System().Recovered:
			return nil, fmt.Errorf("node %s has followed a recovery that node %s has missed. "+
				"Run the command on a node that has followed it, with the --keep of this one", n.Name, r.self.Name)
		case taken && namesake.ID == n.ID:
		case taken && !slices.Contains(lost, namesake.ID):
			return nil, fmt.Errorf("--keep %s: this catalog has an earlier node %s. Add it to --lost", n.text, n.Name)
		default:
			joined = append(joined, n.Node)
		}
	}
	return joined, nil
}

// checkSilent returns an error if a lost node is still running (R7).
func (r *recovery) checkSilent(ctx context.Context, lost []replication.NodeID) error {
	cfg := grpcnet.Config{Self: r.self, Cluster: r.store.Identity().Cluster, Version: r.version, Logger: slog.New(slog.DiscardHandler)}
	if r.certs != "" {
		var err error
		if cfg.Certificates, err = certs.Open(r.certs, r.self.Name, time.Now(), cfg.Logger); err != nil {
			return err
		}
	}
	net, err := grpcnet.Listen(cfg, "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer net.Close()
	for _, id := range lost {
		n, _ := r.catalog.NodeByID(id)
		ask, cancel := context.WithTimeout(ctx, server.MeetTimeout)
		answer, err := net.Hello(ask, n.PeerAddr, grpcnet.Hello{Node: r.self, Cluster: r.store.Identity().Cluster, Version: r.version})
		cancel()
		if ctx.Err() != nil { // every further call would fail at once, and its node would seem to be silent
			return errors.New("interrupted, and nothing was changed")
		}
		if errors.Is(err, grpcnet.ErrTLS) {
			return fmt.Errorf("cannot find out whether node %s runs at %s, as --certs should be the same as for walle start: %w", n.Name, n.PeerAddr, err)
		}
		var refusal *grpcnet.Error
		if err == nil && answer.Node.ID == id || errors.As(err, &refusal) {
			return fmt.Errorf("node %s runs at %s. It must not be given up: start the other nodes, and the cluster goes on by itself. "+
				"If its data really are not wanted, stop it first, and remove them", n.Name, n.PeerAddr)
		}
	}
	return nil
}
