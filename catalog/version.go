package catalog

import (
	"context"
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// Versions refuses the features that some node of the cluster does not support yet.
type Versions struct{ catalog *Catalog }

// Requires returns an error if a node does not support version v, which what needs. In a
// new cluster it waits until all nodes have announced themselves.
func (vs *Versions) Requires(ctx context.Context, v state.ClusterVersion, what string) error {
	ctx, cancel := vs.catalog.bounded(ctx)
	defer cancel()
	for {
		replaced, s := vs.catalog.Watch(), vs.catalog.Snapshot()
		if s.ClusterVersion() >= v {
			return nil
		}
		if old := slices.DeleteFunc(s.OlderThan(v), s.NeverRan); len(old) > 0 {
			return errTooOld(s, old, v, what)
		}
		select {
		case <-replaced:
		case <-ctx.Done():
			return vs.catalog.ended(ctx, "check")
		}
	}
}

// errTooOld says which nodes keep the cluster below version v, and what to do about them.
func errTooOld(s *state.Snapshot, old []replication.NodeID, v state.ClusterVersion, what string) error {
	outdated := slices.DeleteFunc(slices.Clone(old), s.HoldsVersion)
	if len(outdated) == 0 {
		return &engine.Error{Op: "check", Kind: engine.KindUnsupported,
			Detail: fmt.Sprintf("%s needs cluster version %d, and the cluster is held at version %d.", what, v, s.ClusterVersion()),
			Hint: fmt.Sprintf("Restart %s without --max-cluster-version, one node at a time. After that you cannot roll back.",
				s.NodeNames(old))}
	}
	step := "Upgrade " + s.NodeNames(outdated)
	if len(outdated) < len(old) {
		step += ", and run all nodes without --max-cluster-version"
	}
	return &engine.Error{Op: "check", Kind: engine.KindUnsupported,
		Detail: fmt.Sprintf("%s is not supported before all nodes are upgraded.", what),
		Hint: fmt.Sprintf("%s. Then cluster_version in walle.nodes is at least %d. If a node is lost for good, use DROP NODE … FORCE.",
			step, v)}
}

// requiresAll returns the error of the first requirement that the cluster does not meet.
func (vs *Versions) requiresAll(ctx context.Context, list []state.Requirement) (err error) {
	for _, r := range list {
		if r.Used && err == nil {
			err = vs.Requires(ctx, r.Version, r.Feature)
		}
	}
	return err
}

// CheckSessionCalls returns an error unless all nodes can answer calls about their sessions.
func (vs *Versions) CheckSessionCalls(ctx context.Context) error {
	return vs.Requires(ctx, state.Version6, "A list of the sessions of all nodes")
}

// CheckAttempts returns an error unless all nodes understand claims with a token.
func (vs *Versions) CheckAttempts(ctx context.Context) error {
	return vs.Requires(ctx, state.Version6, "A claim with a token")
}

// CheckConditions returns an error unless all nodes can decide a conditional append to a shared stream.
func (vs *Versions) CheckConditions(ctx context.Context) error {
	return vs.Requires(ctx, state.Version7, "An append that depends on a read of a shared stream")
}

// CheckWorkers returns an error unless all nodes know receipts, and consumers with workers.
func (vs *Versions) CheckWorkers(ctx context.Context) error {
	if vs.catalog.Snapshot().ClusterVersion() >= state.Version7 { // each statement of a worker asks
		return nil
	}
	return vs.Requires(ctx, state.Version7, "RECEIVE, with its receipts and readers = 'any',")
}

// requiresOfRunning is like Requires, but leaves out the nodes that are not connected.
func (vs *Versions) requiresOfRunning(ctx context.Context, v state.ClusterVersion, what string) error {
	ctx, cancel := vs.catalog.bounded(ctx)
	defer cancel()
	for replaced := vs.catalog.Watch(); vs.catalog.Snapshot().ClusterVersion() < v; replaced = vs.catalog.Watch() {
		s, err := vs.catalog.Refresh(ctx)
		if err != nil {
			return err
		}
		running := vs.runningOlder(s)
		if s.ClusterVersion() >= v || len(running) == 0 {
			return nil
		}
		if old := slices.DeleteFunc(running, s.NeverRan); len(old) > 0 {
			return &engine.Error{Op: "check", Kind: engine.KindUnsupported,
				Detail: fmt.Sprintf("%s is not supported before all nodes that run are upgraded.", what),
				Hint:   fmt.Sprintf("Upgrade %s. Nodes that are lost need no upgrade.", s.NodeNames(old))}
		}
		select {
		case <-replaced:
		case <-ctx.Done():
			return vs.catalog.ended(ctx, "check")
		}
	}
	return nil
}

// runningOlder lists the connected nodes that are not known to support Version6.
func (vs *Versions) runningOlder(s *state.Snapshot) []replication.NodeID {
	return slices.DeleteFunc(s.OlderThan(state.Version6), func(n replication.NodeID) bool { return !vs.catalog.cfg.Alive(n) })
}

// upgradeWithoutLost gives the cluster at least version v, if the nodes that run allow it. v is Version6 at most.
func (vs *Versions) upgradeWithoutLost(ctx context.Context, v state.ClusterVersion, what string) error {
	if err := vs.requiresOfRunning(ctx, v, what); err != nil || vs.catalog.Snapshot().ClusterVersion() >= v {
		return err
	}
	req := state.RequestID(vs.catalog.cfg.Random())
	_, err := vs.catalog.request(ctx, "alter", req, state.EncodeChange(state.Version6, req, &state.VersionRaised{}))
	return err
}
