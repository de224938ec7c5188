package engine

import (
	"cmp"
	"context"
	"time"

	"github.com/walle-log/walle/replication/node"
)

// timeoutOf returns how long an append may go without progress.
func (c *Claim) timeoutOf(req AppendRequest) time.Duration {
	return cmp.Or(req.Timeout, c.engine.cfg.AppendTimeout)
}

// awaitRoom returns when an append may try again to enter the node's window of entries in flight. It fails after
// timeout if the claim's own entries are stuck. If entries of other streams fill the window, the timeout is no error,
// because those entries either advance or soon stop counting against the window.
func (c *Claim) awaitRoom(ctx context.Context, timeout time.Duration) error {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	switch err := c.wait(limited, c.writer.AwaitRoom); {
	case ctx.Err() != nil || KindOf(err) != KindCancelled:
		return err
	case c.writer.Stuck():
		return &Error{Op: "append", Stream: c.stream, Kind: KindNoQuorum,
			Detail: "Earlier appends to the stream are still waiting for a majority."}
	}
	return nil
}

// wait calls its function argument with a context that also ends when the engine closes.
func (c *Claim) wait(ctx context.Context, until func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(c.engine.closing, func() { cancel(node.ErrClosed) })()
	if until(ctx) != nil {
		return c.engine.ended(ctx, "append", c.stream)
	}
	return nil
}

// await waits until done is closed.
func await(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
