package engine

import (
	"context"
	"fmt"
	"math"

	"github.com/walle-log/walle/replication"
)

// verifyBytes is how much is read between two checks of the context.
const verifyBytes = 16 << 20

// Verification checks this node's replica of a stream, and no other. One goroutine uses
// it.
type Verification struct {
	engine *Engine
	walk   *walk
	to     replication.EntryID
	border replication.EntryID
}

// Verify starts a check of the entries from..to, as far as they are committed here. 0 is
// where the replica begins, or ends. A run never crosses a multiple of border, so that the
// runs of two members can be compared.
func (e *Engine) Verify(id replication.StreamID, from, to, border replication.EntryID) (*Verification, error) {
	if border == 0 {
		return nil, &Error{Op: "verify", Stream: id, Kind: KindInvalid, Detail: "A run has at least one entry."}
	}
	w, err := e.newWalk(id, from)
	if err != nil {
		return nil, err
	}
	if err := e.VerifyStart(id); err != nil {
		return nil, err
	}
	if to == 0 {
		to = math.MaxInt64
	}
	return &Verification{engine: e, walk: w, to: to, border: border}, nil
}

// VerifyStart checks the files that the node needs to start again. The error is about stream id.
func (e *Engine) VerifyStart(id replication.StreamID) error {
	switch err := e.checkStart(); {
	case isDamagedDirectory(err):
		return &Error{Op: "verify", Stream: id, Kind: KindCorrupt, Node: e.cfg.Self, Err: err,
			Detail: err.Error(), Hint: "The node may not start again. Drain it while it runs, and replace its disk."}
	case err != nil:
		return e.failure("verify", id, err)
	}
	return nil
}

// Next checks the next run; ok is false when there is none.
func (v *Verification) Next(ctx context.Context) (r Run, ok bool, err error) {
	if ctx.Err() != nil || v.engine.closing.Err() != nil {
		return Run{}, false, v.engine.ended(ctx, "verify", v.walk.stream)
	}
	r, ok, err = v.walk.stepOnDisk(limit{to: v.to, border: v.border, bytes: verifyBytes})
	if err != nil {
		err = v.engine.failure("verify", v.walk.stream, fmt.Errorf("after entry %d: %w", v.walk.next-1, err))
	}
	if ok && r.State == RunDamaged { // as after a read
		v.engine.node.Damaged(v.walk.stream, r.First, r.Last)
	}
	return r, ok, err
}
