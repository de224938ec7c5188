package verify

import (
	"context"
	"math"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/scrub"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

// NodeDesc describes walle.verify_node. It shows the faults on this node that walle.verify() may miss, even if that is
// called for each stream. The relation exists only for the command walle verify, so it is not listed in the schema.
var NodeDesc = &relation.Desc{
	Schema: "walle", Name: "verify_node", Kind: relation.KindView, EntryID: -1, AppendedAt: -1,
	Columns: []relation.Column{text("stream"), bigint("stream_id"), bigint("first_entry_id"), bigint("entry_id"),
		text("status"), text("detail")},
}

// Node checks the files that the next start needs, the states of all replicas, and the entries of the catalog and
// of consumers.
func Node(ctx context.Context, c *catalog.Catalog, e *engine.Engine) (rows [][]query.Value, err error) {
	if err := e.Verifier.VerifyStart(0); err != nil {
		return nil, err
	}
	for d := range c.Here() {
		name := d.Name
		if d.Consumer != nil {
			name = "consumer " + name
		}
		faults, err := faultsOf(ctx, e, d)
		// KindNoStream means that the stream is just being created, moved or dropped.
		if err != nil && engine.KindOf(err) != engine.KindNoStream {
			return nil, failure.Ended(ctx, engine.Named(err, name))
		}
		for _, f := range faults {
			rows = append(rows, []query.Value{datum.String(name), datum.Int(int64(d.ID)), datum.Int(int64(f.First)), datum.Int(int64(f.Last)),
				datum.String(f.State.String()), detailOf(f)})
		}
	}
	return rows, nil
}

// faultsOf returns the runs of entries that are faulty in a replica. Entry 0 stands for the replica's state.
func faultsOf(ctx context.Context, e *engine.Engine, d state.Desc) (faults []scrub.Run, err error) {
	if why := e.Replicas.Quarantined(d.ID); why != nil {
		return []scrub.Run{{State: scrub.RunDamaged, Err: why}}, nil
	}
	if d.Consumer == nil && d.ID != replication.SystemStream {
		return nil, nil
	}
	v, err := e.Verifier.Verify(d.ID, 0, 0, math.MaxInt64)
	for more := err == nil; more; {
		var run scrub.Run
		if run, more, err = v.Next(ctx); more && run.State != scrub.RunWhole {
			faults = append(faults, run)
		}
	}
	return faults, err
}
