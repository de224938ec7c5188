package catalog

import (
	"context"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/backoff"
)

// watchSequencer is called before a stream is dropped. It returns a function to call after awaitWriterInformed, which waits
// until the sequencer's node has heard of the drop, or its lease is over. Otherwise:
//
//  1. The sequencer on A is cut off. B and C delete their replicas, and with them the record of its lease.
//  2. Nothing can be appended any more, so DROP returns.
//  3. Reads on A still rely on the lease, and return the stream's rows without a warning.
//
// The wait is at most the default lease, so that a dead node with a long lease does not make DROP fail.
func (st *Statements) watchSequencer(ctx context.Context, d state.Desc) (await func()) {
	if !d.Shared {
		return func() {}
	}
	writer, leased := st.cfg.Engine.Status.CurrentWriter(ctx, d.ID, d.Config)
	return func() {
		if !leased || writer.Node == st.cfg.Self.ID {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, min(writer.Lease, state.LeaseShared))
		defer cancel()
		delay := backoff.Delay{Min: time.Millisecond, Max: 100 * time.Millisecond}
		for version := st.catalog.Snapshot().Version(); ctx.Err() == nil && !st.hasHeard(ctx, writer.Node, version); {
			delay.Wait(ctx)
		}
	}
}
