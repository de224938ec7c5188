package catalog

import (
	"context"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// watchLease notes which nodes hold a lease of a stream, and must be called before the stream is dropped. Call the
// returned function after awaitWriterInformed. The returned function waits until those nodes have heard of the drop, or
// their leases have expired. Otherwise:
//
//  1. The writer on A is cut off. B and C delete their replicas, and with them the record of its lease.
//  2. Nothing can be appended any more, so DROP returns.
//  3. Reads on A still rely on the lease, and return the stream's rows without a warning.
//
// No read relies on a lease for longer than engine.MaxLeaseWait, so the wait ends then, even if ctx allows more.
func (st *Statements) watchLease(ctx context.Context, d state.Desc) (await func() error) {
	if d.Name == "" || d.Consumer != nil { // no statement reads a nameless table or the log of a consumer
		return func() error { return nil }
	}
	lessees, lease := st.cfg.Engine.Status.Lessees(ctx, d.ID, d.Config, st.catalog.others())
	return func() error {
		waiting, cancel := context.WithTimeout(ctx, min(lease, engine.MaxLeaseWait))
		defer cancel()
		version := st.catalog.Snapshot().Version()
		knows := func(n replication.NodeID) bool { return n == st.cfg.Self.ID || st.hasHeard(waiting, n, version) }
		unaware := slices.DeleteFunc(slices.Clone(lessees), knows)
		delay := backoff.Delay{Min: time.Millisecond, Max: 100 * time.Millisecond}
		for len(unaware) > 0 && delay.Wait(waiting) {
			unaware = slices.DeleteFunc(unaware, knows)
		}
		if expired := ctx.Err() == nil && lease <= engine.MaxLeaseWait; len(unaware) == 0 || expired {
			return nil
		}
		n, _ := st.catalog.Snapshot().NodeByID(unaware[0])
		return &UnheardError{Stream: d.Name, Node: n.Name}
	}
}
