package admin

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/monitor/health"
	"github.com/walle-log/walle/query/pgerror"
)

// checkKeepsState refuses a new limit on a stream of client.Replicate or of walle postgres. These programs trim up to their
// last snapshot or base backup, which a retention would delete. The catalog does not know who writes a stream, so its last
// entries decide. If they cannot be read, the limit is accepted, and walle.health notes it later.
func checkKeepsState(ctx context.Context, s Session, name string, limits state.Retention) error {
	if limits.Age <= 0 && limits.Bytes <= 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, expiryTimeout)
	defer cancel()
	d, _, err := s.Cluster().Catalog.Stream(ctx, name)
	if err != nil || s.MustOwn(d) != nil || d.Schema != nil || d.Shared { // the change reports an error
		return nil
	}
	e := s.Cluster().Engine
	b, err := e.Bounds(ctx, d.ID, d.Config)
	if err != nil || b.First > b.Commit ||
		!health.HoldsState(ctx, e, engine.ReadRequest{Stream: d.ID, Config: d.Config, From: b.First, To: b.Commit}) {
		return nil
	}
	return pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "a retention could delete the only snapshot or base backup in stream \"%s\"", name).
		WithDetail("Its entries look like those of Replicate or walle postgres, which trim their streams themselves.").
		WithHint("For walle postgres, use --keep. If another program writes the stream, use ALTER STREAM … SET (…) FORCE.")
}
