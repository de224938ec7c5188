package admin

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/monitor/health"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// client.Replicate and walle postgres keep their only snapshot or base backup in their stream, and trim the stream
// themselves. A retention, or a trim by someone else, could delete that state. Unless such a stream has the option
// service, it can be recognized only by its last entries. That protection is weak: if there are too few entries, or
// they cannot be read, the statement is accepted.

const detailHoldsState = "Its entries look like those of Replicate or walle postgres, which trim their streams themselves."

// checkKeepsState refuses a new limit on a stream that seems to hold a service's state.
func checkKeepsState(ctx context.Context, s Session, name string, limits state.Retention) error {
	if !hasLimit(limits) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, expiryTimeout)
	defer cancel()
	d, _, err := s.Cluster().Catalog.Stream(ctx, name)
	// The ALTER itself reports an error in the first two cases.
	if err != nil || s.MustOwn(d) != nil || !health.MayHoldState(&d) {
		return nil
	}
	if _, holds := firstOfState(ctx, s.Cluster().Engine, d); !holds {
		return nil
	}
	return pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "a retention could delete the only snapshot or base backup in stream \"%s\"", name).
		WithDetail(detailHoldsState).
		WithHint("For walle postgres, use --keep. If another program writes the stream, use ALTER STREAM … SET (…) FORCE.")
}

// checkTrimKeepsState refuses to trim the entries below end if the stream seems to hold a service's state and has no
// writer. While there is a writer, the trim may come from the leader itself, because a leader uses one session for its
// claim and another for its trims. A running leader also replaces a snapshot that was trimmed.
func checkTrimKeepsState(ctx context.Context, s Session, d state.Desc, end replication.EntryID) error {
	if s.Service() != "" || !health.MayHoldState(&d) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, expiryTimeout)
	defer cancel()
	e := s.Cluster().Engine
	if _, led := e.Status.CurrentWriter(ctx, d.ID, d.Config); led {
		return nil
	}
	if first, holds := firstOfState(ctx, e, d); !holds || end <= first {
		return nil
	}
	return pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "a trim could delete the only snapshot or base backup in stream \"%s\"", d.Name).
		WithDetail(detailHoldsState + " It has no writer now.").
		WithHint(hintFreeSpace + " If another program writes the stream, add FORCE to the statement.")
}

// firstOfState returns the first entry of a stream, and whether its last entries look like a service's state.
func firstOfState(ctx context.Context, e *engine.Engine, d state.Desc) (first replication.EntryID, holds bool) {
	b, err := e.Bounds(ctx, d.ID, d.Config)
	return b.First, err == nil && b.First <= b.Commit &&
		health.HoldsState(ctx, e, engine.ReadRequest{Stream: d.ID, Config: d.Config, From: b.First, To: b.Commit})
}
