package session

import (
	"context"

	"github.com/walle-log/walle/control/overdraft"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

func newOverdraft(c Config) *overdraft.Ledger {
	limit := overdraft.NodeLimit(c.Engine.Status.SpaceHere().Reserve)
	return &overdraft.Ledger{Limit: limit, Keeps: func(stream replication.StreamID, entry replication.EntryID) bool {
		_, exists := c.Catalog.Snapshot().StreamByID(stream)
		known, _ := c.Engine.Known(stream)
		return exists && entry >= known.First
	}}
}

// appendWithinSpace starts an append unless the storage quota refuses it. If the session has set settings.FreesSpace,
// the append may exceed the quota and use a full disk's reserve. Package overdraft limits how much such appends may
// store. Beyond that limit it is treated as an ordinary append.
func (c *Claim) appendWithinSpace(ctx context.Context, req engine.AppendRequest, done func(engine.AppendResult)) error {
	var cancel func()
	if req.UseReserve {
		cancel, req.UseReserve = c.borrow(req.Payloads)
	}
	if req.UseReserve {
		return c.appendOnLoan(ctx, req, cancel, done)
	}
	if err := c.checkStored(&req); err != nil {
		return err
	}
	return c.Claim.Append(ctx, req, done)
}

func (c *Claim) borrow(group [][]byte) (cancel func(), ok bool) {
	d := c.Desc()
	c.First(d.Config) // tells the engine of the trims that only the claim has heard of
	return c.node.overdraft.Borrow(overdraft.Loan{
		Owner: d.Access.Owner, Stream: d.ID, Last: c.Next() + replication.EntryID(len(group)) - 1,
		Entries: len(group), Bytes: engine.SizeOf(group),
	})
}

func (c *Claim) appendOnLoan(ctx context.Context, req engine.AppendRequest, cancel func(), done func(engine.AppendResult)) error {
	err := c.Claim.Append(ctx, req, func(r engine.AppendResult) {
		if r.Err != nil && engine.KindOf(r.Err) != engine.KindUnknown {
			cancel()
		}
		done(r)
	})
	if err != nil {
		cancel()
	}
	return err
}
