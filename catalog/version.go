package catalog

import (
	"context"
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// Requires returns an error if a node does not support version v, which what needs. In a
// new cluster it waits until all nodes have announced themselves.
func (c *Catalog) Requires(ctx context.Context, v state.ClusterVersion, what string) error {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	for {
		replaced, s := c.Watch(), c.Snapshot()
		if s.ClusterVersion() >= v {
			return nil
		}
		if old := slices.DeleteFunc(s.OlderThan(v), s.NeverRan); len(old) > 0 {
			return errTooOld(s, old, v, what)
		}
		select {
		case <-replaced:
		case <-ctx.Done():
			return c.ended(ctx, "check")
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
func (c *Catalog) requiresAll(ctx context.Context, list []state.Requirement) (err error) {
	for _, r := range list {
		if r.Used && err == nil {
			err = c.Requires(ctx, r.Version, r.Feature)
		}
	}
	return err
}

// CheckSessionCalls returns an error unless all nodes can answer calls about their sessions.
func (c *Catalog) CheckSessionCalls(ctx context.Context) error {
	return c.Requires(ctx, state.Version6, "A list of the sessions of all nodes")
}

// CheckAttempts returns an error unless all nodes understand claims with a token.
func (c *Catalog) CheckAttempts(ctx context.Context) error {
	return c.Requires(ctx, state.Version6, "A claim with a token")
}

// CheckConditions returns an error unless all nodes can decide a conditional append to a shared stream.
func (c *Catalog) CheckConditions(ctx context.Context) error {
	return c.Requires(ctx, state.Version7, "An append that depends on a read of a shared stream")
}

// CheckDeadlines returns an error unless the appends of all nodes to shared streams expire.
func (c *Catalog) CheckDeadlines(ctx context.Context) error {
	return c.Requires(ctx, state.Version7, "SETTLE STREAM")
}

// CheckWorkers returns an error unless all nodes know receipts, and consumers with workers.
func (c *Catalog) CheckWorkers(ctx context.Context) error {
	if c.Snapshot().ClusterVersion() >= state.Version7 { // each statement of a worker asks
		return nil
	}
	return c.Requires(ctx, state.Version7, "RECEIVE, with its receipts and readers = 'any',")
}

// requiresOfRunning is like Requires, but leaves out the nodes that are not connected.
func (c *Catalog) requiresOfRunning(ctx context.Context, v state.ClusterVersion, what string) error {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	for replaced := c.Watch(); c.Snapshot().ClusterVersion() < v; replaced = c.Watch() {
		s, err := c.Refresh(ctx)
		if err != nil {
			return err
		}
		running := c.runningOlder(s)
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
			return c.ended(ctx, "check")
		}
	}
	return nil
}

// runningOlder lists the connected nodes that are not known to support Version6.
func (c *Catalog) runningOlder(s *state.Snapshot) []replication.NodeID {
	return slices.DeleteFunc(s.OlderThan(state.Version6), func(n replication.NodeID) bool { return !c.cfg.Alive(n) })
}

// upgradeWithoutLost gives the cluster at least version v, if the nodes that run allow it. v is Version6 at most.
func (c *Catalog) upgradeWithoutLost(ctx context.Context, v state.ClusterVersion, what string) error {
	if err := c.requiresOfRunning(ctx, v, what); err != nil || c.Snapshot().ClusterVersion() >= v {
		return err
	}
	req := state.RequestID(c.cfg.Random())
	_, err := c.request(ctx, "alter", req, state.EncodeChange(state.Version6, req, &state.VersionRaised{}))
	return err
}
