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

// Requires returns an error unless all nodes support cluster version v. The string argument names the feature that
// needs v, for the error message. In a new cluster, Requires waits until all nodes have announced themselves.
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

// RequiresLabels is like Requires, for a definition that has labels (see state.Schema.HasLabels).
func (vs *Versions) RequiresLabels(ctx context.Context) error {
	return vs.Requires(ctx, state.Version14, "Storing a comment, DESC or NULLS FIRST of an index, or the name of a sequence")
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
