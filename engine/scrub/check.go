package scrub

import (
	"context"
	"fmt"
	"math"

	"github.com/walle-log/walle/replication"
)

// verifyBytes is how much is read between two checks of the context.
const verifyBytes = 16 << 20

// Check reads this node's replica of a stream, and no other. One goroutine uses it.
type Check struct {
	cfg    *Config
	walk   *walk
	to     replication.EntryID
	border replication.EntryID
}

// Verify starts a check of the entries from..to, as far as they are committed here. A from or to of 0 stands for the
// replica's beginning or end. A Run never crosses a multiple of border, so that the runs of two members can be
// compared.
func (v *Verifier) Verify(id replication.StreamID, from, to, border replication.EntryID) (*Check, error) {
	if border == 0 {
		return nil, v.cfg.Failure("verify", id, ErrNoBorder)
	}
	w, err := v.newWalk(id, from)
	if err != nil {
		return nil, v.cfg.Failure("verify", id, err)
	}
	if err := v.VerifyStart(id); err != nil {
		return nil, err
	}
	if to == 0 {
		to = math.MaxInt64
	}
	return &Check{cfg: &v.cfg, walk: w, to: to, border: border}, nil
}

// VerifyStart checks the files that the node needs to start again. The stream id only appears in the error.
func (v *Verifier) VerifyStart(id replication.StreamID) error {
	switch err := v.checkStart(); {
	case isDamagedDirectory(err):
		return v.cfg.Failure("verify", id, &StartError{err})
	case err != nil:
		return v.cfg.Failure("verify", id, err)
	}
	return nil
}

// Left returns the entries that the check has yet to read, as far as they are committed now.
func (c *Check) Left() (first, last replication.EntryID) {
	return max(c.walk.next, c.walk.progress.First()), min(c.to, c.walk.progress.Commit())
}

// Next checks the next run; ok is false when there is none.
func (c *Check) Next(ctx context.Context) (r Run, ok bool, err error) {
	if ctx.Err() != nil || c.cfg.Closing.Err() != nil {
		return Run{}, false, c.cfg.Ended(ctx, "verify", c.walk.stream)
	}
	r, ok, err = c.walk.stepOnDisk(limit{to: c.to, border: c.border, bytes: verifyBytes})
	if err != nil {
		err = c.cfg.Failure("verify", c.walk.stream, fmt.Errorf("after entry %d: %w", c.walk.next-1, err))
	}
	if ok && r.State == RunDamaged { // report it, as a read would
		c.cfg.Node.Damaged(c.walk.stream, r.First, r.Last)
	}
	return r, ok, err
}
