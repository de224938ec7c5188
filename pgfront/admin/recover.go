package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// recovery is a stream that has lost a majority of its replicas, and what is left of it.
type recovery struct {
	survivors map[replication.NodeID]replication.Status
	lost      []string // the nodes of the other replicas
	void      []string // nodes with a void copy (one that no longer counts) that is longer than every survivor's log
}

// IsRecovery reports whether a statement is ALTER STREAM … RECOVER.
func IsRecovery(stmt *sql.AlterStream) bool {
	_, is := stmt.Action.(sql.RecoverStream)
	return is
}

// recoverStream lets a stream continue with the replicas on the named nodes, and with any copies on former members.
func recoverStream(ctx context.Context, s Session, name state.Ref, nodes []string) error {
	d, ok, err := s.Cluster().Catalog.FindFresh(ctx, name)
	if err == nil && !ok {
		err = name.Named(&engine.Error{Op: "alter", Kind: engine.KindNoStream})
	}
	if err != nil {
		return err
	}
	r, err := planRecovery(ctx, s.Cluster(), d, nodes)
	if err != nil {
		return err
	}
	survivors := slices.Sorted(maps.Keys(r.survivors))
	if len(survivors) == 0 {
		survivors = append(survivors, heirOf(s.Cluster(), d))
	}
	before := s.Cluster().Catalog.Snapshot()
	if _, err := s.Cluster().Catalog.Statements.RecoverStream(ctx, d, survivors); err != nil {
		return err
	}
	if r.lost != nil {
		s.Notice("WARNING", &pgerror.Error{
			Code:    pgerrcode.Warning,
			Message: fmt.Sprintf("%s \"%s\" goes on without its replicas on %s", cluster.Noun(d), d.Name, strings.Join(r.lost, ", ")),
			Detail: "Entries that only they had are lost. Keep these nodes off until the node of the last writer is " +
				"stopped or shows the new members: together they could still acknowledge appends.",
			Hint: hintChanges,
		})
		warnLostMembers(s, before, d)
	}
	if r.void != nil {
		s.Notice("WARNING", &pgerror.Error{
			Code:    pgerrcode.Warning,
			Message: fmt.Sprintf("void copies of %s \"%s\" have more entries than its survivors", cluster.Noun(d), d.Name),
			Detail:  fmt.Sprintf("An earlier recovery has set them aside on %s. They stay there.", strings.Join(r.void, ", ")),
			Hint:    "To read them, connect to such a node, and SET read_consistency = 'set_aside'.",
		})
	}
	s.Notice("NOTICE", &pgerror.Error{
		Code:    pgerrcode.SuccessfulCompletion,
		Message: fmt.Sprintf("claims of %s \"%s\" wait for %v", cluster.Noun(d), d.Name, r.claimsWait(d)),
		Detail:  "A writer may still rely on a lease that the lost replicas granted. Reads do not wait for it.",
	})
	return nil
}

// claimsWait returns how long claims may have to wait after the recovery of d. That is the stream's lease bound, or a
// longer lease that a survivor has granted and that was not released.
func (r recovery) claimsWait(d state.Desc) time.Duration {
	wait := d.LeaseBound()
	for _, status := range r.survivors {
		wait = max(wait, status.Lease) // a copy that was set aside does not know when its lease began
	}
	return wait
}

// planRecovery finds the survivors of a stream. It returns an error if the stream needs no recovery, or if a member
// survives that the statement does not name.
func planRecovery(ctx context.Context, v *cluster.View, d state.Desc, nodes []string) (recovery, error) {
	snapshot := v.Catalog.Snapshot()
	named, err := namedSurvivors(snapshot, d, nodes)
	if err != nil {
		return recovery{}, err
	}
	left := copiesLeft(ctx, v, d)
	usable, kept := usableCopies(ctx, v, snapshot, d)
	r := recovery{survivors: usable}
	for _, n := range named {
		if _, keeps := r.survivors[n]; !keeps && !d.Config.Has(n) {
			return r, &pgerror.Error{
				Code:    pgerrcode.InvalidParameterValue,
				Message: fmt.Sprintf("node \"%s\" has no replica of the stream", cluster.NodeName(snapshot, n)),
				Hint:    fmt.Sprintf("Its members are %s.", strings.Join(cluster.NodeNames(snapshot, d.Config.Nodes()), ", ")),
			}
		}
	}
	if d.Config.Majority(left.Answers) {
		return r, &pgerror.Error{
			Code:    pgerrcode.ObjectNotInPrerequisiteState,
			Message: fmt.Sprintf("%s \"%s\" has a majority of its replicas", cluster.Noun(d), d.Name),
			Hint:    "To replace a replica, use ALTER STREAM … SET (members = …).",
		}
	}
	var all, unnamed []string
	for _, n := range d.Config.Nodes() {
		if left.Answers(n) {
			r.survivors[n] = left.Reports[n].Status
		}
		name := cluster.NodeName(snapshot, n)
		switch _, survives := r.survivors[n]; {
		case survives:
			all = append(all, quote.Name(name))
			if !slices.Contains(named, n) {
				unnamed = append(unnamed, name)
			}
		case slices.Contains(named, n):
			return r, &pgerror.Error{
				Code:    pgerrcode.ObjectNotInPrerequisiteState,
				Message: fmt.Sprintf("the replica on node \"%s\" does not answer", name),
				Detail:  "The node is down, or the replica is damaged.",
				Hint:    "walle.replicas shows the replicas.",
			}
		default:
			r.lost = append(r.lost, name)
		}
	}
	if unnamed != nil {
		return r, &pgerror.Error{
			Code:    pgerrcode.ObjectNotInPrerequisiteState,
			Message: fmt.Sprintf("the replica on node \"%s\" would be lost, too", unnamed[0]),
			Detail:  "It answers, and may have entries that no other replica has.",
			Hint:    fmt.Sprintf("Name all that are left: RECOVER FROM %s.", strings.Join(all, ", ")),
		}
	}
	// The catalog itself was recovered, so it may have lost changes of the stream's members. Any remaining node may
	// then have the stream's newest entries, and not only the named ones.
	if d.Recovering.Stale() {
		return r, &pgerror.Error{
			Code:    pgerrcode.ObjectNotInPrerequisiteState,
			Message: fmt.Sprintf("%s \"%s\" is being recovered already", cluster.Noun(d), d.Name),
			Detail:  v.RecoveringDetail(snapshot, d),
			Hint:    state.HintRecovering,
		}
	}
	for _, n := range snapshot.Sources(d).Former { // a former member's copy may have more entries than a new member has
		if _, survives := r.survivors[n]; survives {
			continue
		}
		if _, answered := kept[n]; !answered && v.Alive(n) {
			return r, errSilentFormer(cluster.NodeName(snapshot, n))
		}
		r.lost = append(r.lost, cluster.NodeName(snapshot, n))
	}
	slices.Sort(r.lost)
	r.void = cluster.NodeNames(snapshot, r.longerVoid(d, kept))
	return r, nil
}

func errSilentFormer(node string) error {
	return &pgerror.Error{
		Code:    pgerrcode.ObjectNotInPrerequisiteState,
		Message: fmt.Sprintf("former member \"%s\" does not answer", node),
		Detail:  "The node is connected, and its copy may have entries that no replica has.",
		Hint:    "Try again. To give up its copy, stop the node first.",
	}
}

// longerVoid lists the nodes with void copies of d that are longer than the logs of all survivors.
func (r recovery) longerVoid(d state.Desc, kept catalog.SetAside) (nodes []replication.NodeID) {
	var last replication.EntryID
	for _, status := range r.survivors {
		last = max(last, status.Flush)
	}
	for n, streams := range kept {
		if slices.ContainsFunc(streams[d.ID], func(c engine.Copy) bool { return c.Void && c.Tail > last }) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// usableCopies finds the copies of a stream that are not current replicas, but can still serve for a recovery. Former
// members have such copies, whether or not they have set them aside yet. usableCopies asks for replicas first and for
// set-aside copies second, so it cannot miss a copy that is set aside between the two requests.
func usableCopies(
	ctx context.Context, v *cluster.View, snapshot *state.Snapshot, d state.Desc,
) (map[replication.NodeID]replication.Status, catalog.SetAside) {
	usable := make(map[replication.NodeID]replication.Status)
	if others := slices.DeleteFunc(snapshot.Remaining(), func(n replication.NodeID) bool { return d.Config.Has(n) || !v.Alive(n) }); len(others) > 0 {
		for n, r := range v.Engine.ReportsOf(ctx, d.ID, d.Config, others) {
			usable[n] = r.Status
		}
	}
	kept := v.Catalog.Copies.SetAside(ctx, snapshot, []replication.StreamID{d.ID})
	for n, streams := range kept {
		for _, c := range streams[d.ID] {
			if c.Usable() {
				usable[n] = c.Status()
			}
		}
	}
	return usable, kept
}

// copiesLeft asks all replicas of a stream what they hold. A replica that is wrongly considered lost would lose its
// entries. So copiesLeft also asks disconnected nodes, which may be back in a moment, and waits for connected nodes
// that are slow to answer.
func copiesLeft(ctx context.Context, v *cluster.View, d state.Desc) cluster.Copies {
	const tries = 5 // each try takes up to a second
	nodes := d.Config.Nodes()
	for try := 1; ; try++ {
		c := v.CopiesOn(ctx, d, nodes)
		slow := func(n replication.NodeID) bool { return v.Alive(n) && !c.Answers(n) }
		if try == tries || ctx.Err() != nil || !slices.ContainsFunc(nodes, slow) {
			return c
		}
	}
}

// explainRecovery says what is left of a stream.
func explainRecovery(ctx context.Context, v *cluster.View, d state.Desc, nodes []string) (*query.ExplainNode, error) {
	r, err := planRecovery(ctx, v, d, nodes)
	if err != nil {
		return nil, err
	}
	snapshot := v.Catalog.Snapshot()
	top := &query.ExplainNode{Type: "Alter Stream", Relation: d.Name}
	detail(top, "Safe", "no")
	if r.lost == nil {
		detail(top, "Reason", "No replica is lost, so a recovery may not help. walle status shows what the stream waits for.")
	} else {
		detail(top, "Reason", fmt.Sprintf("Entries that only %s have are lost.", strings.Join(r.lost, ", ")))
	}
	if x := d.Extent(); !x.Empty() {
		detail(top, "Kept in the Archive", fmt.Sprintf("%d..%d", x.First, x.Last.ID))
	}
	detail(top, "Claims Wait", r.claimsWait(d).String())
	detail(top, "Longer Void Copies On", strings.Join(r.void, ", "))
	byName := func(a, b replication.NodeID) int {
		return strings.Compare(cluster.NodeName(snapshot, a), cluster.NodeName(snapshot, b))
	}
	for _, n := range slices.SortedFunc(maps.Keys(r.survivors), byName) {
		status := r.survivors[n]
		child := &query.ExplainNode{Type: "Replica", Relation: cluster.NodeName(snapshot, n)}
		detail(child, "First Entry", fmt.Sprint(status.First))
		detail(child, "Last Entry", fmt.Sprint(status.Flush))
		detail(child, "Last Entry Known to Be Committed", fmt.Sprint(status.Commit))
		detail(child, "Missing Entries", fmt.Sprint(status.Missing))
		top.Children = append(top.Children, child)
	}
	return top, nil
}
