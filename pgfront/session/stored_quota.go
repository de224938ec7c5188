package session

import (
	"context"
	"slices"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/internal/size"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/sequencer"
)

// Programs treat reaching max_stored_bytes like a full disk. The error promises that the rows are not in the stream,
// so it must not be returned for a retry of rows that are already stored. Package control/quota tracks which roles
// have reached the limit.

// checkStored returns an error if the owner of a stream may store no more.
func checkStored(n *Node, d *state.Desc) error {
	return checkStoredIn(n, n.cfg.Catalog.Snapshot(), d)
}

// checkStoredIn is like checkStored, but takes the owner and its quota from the given catalog, which may be the view of
// a draft.
func checkStoredIn(n *Node, known *state.Snapshot, d *state.Desc) error {
	excess, reached := n.cfg.Quotas.BeforeAppend(known, d.ID)
	if !reached {
		return nil
	}
	return failure.ErrStoredQuota(d.Name, excess)
}

// checkStoredSum returns an error if the rows for some new tables would together take an owner beyond its quota. The
// parameter known is the catalog as the tables' draft sees it.
func checkStoredSum(ctx context.Context, n *Node, known *state.Snapshot, filled []*Group) error {
	var tables []state.Desc // the first table of each owner
	need := make(map[rights.OID]int64)
	for _, g := range filled {
		d, _ := known.StreamByID(g.desc().ID)
		if need[d.Access.Owner] == 0 {
			tables = append(tables, d)
		}
		need[d.Access.Owner] += int64(g.bytes + RowOverhead*len(g.payloads))
	}
	for _, d := range tables {
		owner, _ := known.Rights().ByOID(d.Access.Owner)
		excess, exceeds := n.cfg.Quotas.RoleWouldExceed(ctx, owner, need[owner.OID])
		if exceeds && excess.Stored >= excess.Limit {
			return failure.ErrStoredQuota(d.Name, excess)
		} else if exceeds {
			return pgerror.Newf(failure.CodeOf(engine.KindDiskFull), "the rows of the new tables would exceed the quota of their owner").
				WithDetail("They take up to %s. The streams of role \"%s\" take %s, and its max_stored_bytes is %s.",
					size.Text(need[owner.OID]), quote.Line(excess.Role), size.Text(excess.Stored), size.Text(excess.Limit)).
				WithHint("Nothing was changed. Trim a stream, or have a superuser run ALTER ROLE %s SET max_stored_bytes.", quote.Name(excess.Role))
		}
	}
	return nil
}

// checkStored returns an error if the stream's owner has reached its quota. It returns nil if the claim is lost or
// the entries already exist, so that the engine reports those errors instead.
func (c *Claim) checkStored(req *engine.AppendRequest) error {
	err := checkStored(c.node, c.Desc())
	if err == nil || c.isAdmitted || c.Err() != nil || (req.First != 0 && req.First < c.Next()) {
		return nil
	}
	return err
}

// appendWithinQuota calls sequencer.Session.Append. If the quota is exhausted, it makes only a dry run, and fails if
// any row is new. It waits for the dry run's outcome. Otherwise, if the quota were raised meanwhile, the next
// pipelined append could succeed after this one failed, which rule S7 of package sequencer forbids.
func (all *SharedStreams) appendWithinQuota(ctx context.Context, to *SharedStream, req sequencer.Request, done func(sequencer.Result)) error {
	refusal := checkStored(all.session.node, &to.desc)
	if refusal == nil || req.DryRun || to.isAdmitted {
		return all.sequencer.Append(ctx, req, done)
	}
	req.DryRun = true
	outcome := make(chan sequencer.Result, 1)
	if err := all.sequencer.Append(ctx, req, func(r sequencer.Result) { outcome <- r }); err != nil {
		return err
	}
	r, ok := awaitOutcome(ctx, outcome, all.session.unlimited.over.Done())
	switch {
	case !ok:
		refusal = ctx.Err()
	case r.Err != nil || skipsAll(r):
		done(r)
		return nil
	}
	all.sequencer.Abandon()
	return refusal
}

// skipsAll reports whether ON CONFLICT has skipped every row of a dry run.
func skipsAll(r sequencer.Result) bool { return len(r.Versions) > 0 && slices.Max(r.Versions) == 0 }
