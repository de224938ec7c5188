package catalog

import (
	"context"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/backoff"
)

// watchLease is called before a stream is dropped. It returns a function to call after awaitWriterInformed, which waits
// until the writer's node has heard of the drop, or its lease is over. Otherwise:
//
//  1. The writer on A is cut off. B and C delete their replicas, and with them the record of its lease.
//  2. Nothing can be appended any more, so DROP returns.
//  3. Reads on A still rely on the lease, and return the stream's rows without a warning.
func (st *Statements) watchLease(ctx context.Context, d state.Desc) (await func() error) {
	if d.Name == "" || d.Consumer != nil { // no statement reads it
		return func() error { return nil }
	}
	writer, leased := st.cfg.Engine.Status.CurrentWriter(ctx, d.ID, d.Config)
	return func() error {
		if !leased || writer.Node == st.cfg.Self.ID {
			return nil
		}
		lease, cancel := context.WithTimeout(ctx, writer.Lease)
		defer cancel()
		delay := backoff.Delay{Min: time.Millisecond, Max: 100 * time.Millisecond}
		for version := st.catalog.Snapshot().Version(); lease.Err() == nil; delay.Wait(lease) {
			if st.hasHeard(lease, writer.Node, version) {
				return nil
			}
		}
		if ctx.Err() == nil {
			return nil
		}
		n, _ := st.catalog.Snapshot().NodeByID(writer.Node)
		return &UnheardError{Stream: d.Name, Node: n.Name}
	}
}
