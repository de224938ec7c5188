package pgfront

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/replication"
)

// recovery is a stream that has lost a majority of its replicas, and what is left of it.
type recovery struct {
	stream    catalog.Desc
	survivors []replication.NodeID
	left      copies
	lost      []string // the nodes of the other replicas
}

// recoverStream lets a stream go on with the replicas of the named nodes alone.
func (s *session) recoverStream(ctx context.Context, name string, nodes []string) error {
	d, ok, err := s.server.cfg.Catalog.Fresh(ctx, name)
	if err == nil && !ok {
		err = engine.Named(&engine.Error{Op: "alter", Kind: engine.KindNoStream}, name)
	}
	if err != nil {
		return err
	}
	r, err := s.server.planRecovery(ctx, d, nodes)
	if err != nil {
		return err
	}
	if _, err := s.server.cfg.Catalog.RecoverStream(ctx, d, catalog.Best(r.survivors, r.left.reports)); err != nil {
		return err
	}
	s.notice("WARNING", &pgerror.Error{Code: pgerrcode.Warning, Message: fmt.Sprintf("stream \"%s\" goes on without its replicas on %s", name, strings.Join(r.lost, ", ")),
		Detail: "Entries that only they had are lost. If these nodes come back, they delete them.", Hint: hintChanges})
	s.notice("NOTICE", &pgerror.Error{Code: pgerrcode.SuccessfulCompletion, Message: fmt.Sprintf("claims of stream \"%s\" wait for %v", name, r.claimsWait()),
		Detail: "A writer may still rely on a lease that the lost replicas granted. Reads and the copying to new members do not wait for it."})
	return nil
}

// claimsWait is how long no claim can succeed after the recovery: the stream's embargo, or a longer lease that a
// survivor has granted.
func (r recovery) claimsWait() time.Duration {
	wait := r.stream.LeaseBound()
	for _, report := range r.left.reports {
		wait = max(wait, report.Status.Remaining.Round(time.Second))
	}
	return wait
}

// planRecovery returns an error if a stream can go on without a recovery, or if more of it is left than
// the named nodes have.
func (s *Server) planRecovery(ctx context.Context, d catalog.Desc, nodes []string) (recovery, error) {
	snapshot := s.cfg.Catalog.Snapshot()
	survivors, err := snapshot.Survivors(d, nodes)
	if err != nil {
		return recovery{}, err
	}
	r := recovery{stream: d, survivors: survivors, left: s.copiesLeft(ctx, d)}
	if d.Config.Majority(r.left.answers) {
		return r, &pgerror.Error{Code: pgerrcode.ObjectNotInPrerequisiteState, Message: fmt.Sprintf("stream \"%s\" has a majority of its replicas", d.Name),
			Hint: "To replace a replica, use ALTER STREAM … SET (members = …)."}
	}
	var all, unnamed []string
	for _, n := range d.Config.Nodes() {
		name, named := nodeName(snapshot, n), slices.Contains(survivors, n)
		switch {
		case r.left.answers(n):
			if all = append(all, quoteName(name)); !named {
				unnamed = append(unnamed, name)
			}
		case named:
			return r, &pgerror.Error{Code: pgerrcode.ObjectNotInPrerequisiteState, Message: fmt.Sprintf("the replica on node \"%s\" does not answer", name),
				Detail: "The node is down, or the replica is damaged.", Hint: "walle.replicas shows the replicas."}
		default:
			r.lost = append(r.lost, name)
		}
	}
	if unnamed != nil {
		return r, &pgerror.Error{Code: pgerrcode.ObjectNotInPrerequisiteState, Message: fmt.Sprintf("the replica on node \"%s\" would be lost, too", unnamed[0]),
			Detail: "It answers, and may have entries that no other replica has.", Hint: fmt.Sprintf("Name all that are left: RECOVER FROM %s.", strings.Join(all, ", "))}
	}
	slices.Sort(r.lost)
	return r, nil
}

// copiesLeft asks all replicas of a stream. One that is taken for lost loses its entries. So it also asks nodes that are not
// connected, since they may be back in a moment, and is patient with connected ones that do not answer.
func (s *Server) copiesLeft(ctx context.Context, d catalog.Desc) copies {
	const tries = 5 // of a second each
	nodes := d.Config.Nodes()
	for try := 1; ; try++ {
		c := s.copiesOn(ctx, d, nodes)
		slow := func(n replication.NodeID) bool { return s.cfg.Alive(n) && !c.answers(n) }
		if try == tries || ctx.Err() != nil || !slices.ContainsFunc(nodes, slow) {
			return c
		}
	}
}

// explainRecovery says what is left of a stream.
func (s *Server) explainRecovery(ctx context.Context, d catalog.Desc, nodes []string) (*query.ExplainNode, error) {
	r, err := s.planRecovery(ctx, d, nodes)
	if err != nil {
		return nil, err
	}
	snapshot := s.cfg.Catalog.Snapshot()
	top := &query.ExplainNode{Type: "Alter Stream", Relation: d.Name}
	detail(top, "Safe", "no")
	detail(top, "Reason", fmt.Sprintf("Entries that only %s have are lost.", strings.Join(r.lost, ", ")))
	detail(top, "Claims Wait", r.claimsWait().String())
	for _, n := range r.survivors {
		status := r.left.reports[n].Status
		child := &query.ExplainNode{Type: "Replica", Relation: nodeName(snapshot, n)}
		detail(child, "First Entry", fmt.Sprint(status.First))
		detail(child, "Last Entry", fmt.Sprint(status.Flush))
		detail(child, "Last Entry Known to Be Committed", fmt.Sprint(status.Commit))
		detail(child, "Missing Entries", fmt.Sprint(status.Missing))
		top.Children = append(top.Children, child)
	}
	return top, nil
}
