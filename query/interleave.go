package query

import (
	"cmp"
	"context"
	"slices"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// TailWaiter is implemented by a Session that has work to do while its statement waits for several tails.
type TailWaiter interface {
	// AwaitTails returns once it has received from the channel ready. It may also end with relation.ErrPaused.
	AwaitTails(ctx context.Context, ready <-chan struct{}) error
}

// branch is an input of interleavedRows.
type branch struct {
	open func() (Rows, error)
	tailUse
	rows Rows // nil until it is opened
}

// interleavedRows merges the rows of several branches that read tails, in the order of their arrival. It reads one
// branch until that branch pauses, which a tail does after each page of entries. When all branches have paused, the
// session waits until one of them has more.
type interleavedRows struct {
	base
	run      *run
	branches []branch // the branches that have not ended
	turn     int
	ready    relation.Poll
	// The context polling is derived from ctx, and carries the channel ready as its relation.Poll.
	ctx, polling context.Context
}

// interleaved returns the merged rows of branches. It immediately opens each branch that reads a tail and cannot
// block. A tail whose stream has a computed name gets its start only when it is opened. Opened later, it could miss the
// entries that are appended while another branch reads a long history, or before the first FETCH.
func interleaved(r *run, branches []branch) (Rows, error) {
	it := &interleavedRows{run: r, branches: branches, ready: make(relation.Poll, 1)}
	for i := range branches {
		if b := &branches[i]; b.follows && !b.blocks {
			rows, err := b.open()
			if err != nil {
				return nil, cmp.Or(err, it.Close())
			}
			b.rows = rows
		}
	}
	return it, nil
}

func (it *interleavedRows) Next(ctx context.Context) bool {
	it.resume()
	for paused := 0; it.err == nil && len(it.branches) > 0; {
		if paused >= len(it.branches) {
			it.err, paused = it.await(ctx), 0
			continue
		}
		if it.err = it.run.Tick(); it.err != nil { // nested unions may poll a shared tail very often
			return false
		}
		it.turn %= len(it.branches)
		b := &it.branches[it.turn]
		if b.rows == nil {
			if b.rows, it.err = b.open(); it.err != nil {
				b.rows = nil
				return false
			}
		}
		if b.rows.Next(it.contextOf(b, ctx)) {
			it.row = b.rows.Row()
			return true
		}
		if err := b.rows.Err(); err == relation.ErrPaused {
			it.turn, paused = it.turn+1, paused+1
		} else {
			it.err = cmp.Or(err, b.rows.Close())
			it.branches = slices.Delete(it.branches, it.turn, it.turn+1)
		}
	}
	return false
}

// contextOf returns a context that makes a branch pause instead of waiting. If this iterator is itself inside a branch,
// ctx is already such a context. A branch that cannot pause gets ctx unchanged.
func (it *interleavedRows) contextOf(b *branch, ctx context.Context) context.Context {
	if b.blocks {
		return ctx
	}
	if ctx != it.ctx {
		it.ctx, it.polling = ctx, ctx
		if relation.PollOf(ctx) == nil {
			it.polling = relation.WithPoll(ctx, it.ready)
		}
	}
	return it.polling
}

// await returns when a branch may have more.
func (it *interleavedRows) await(ctx context.Context) error {
	if relation.PollOf(ctx) != nil {
		return relation.ErrPaused
	}
	if s, ok := it.run.env.Session.(TailWaiter); ok {
		return s.AwaitTails(ctx, it.ready)
	}
	select {
	case <-it.ready:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (it *interleavedRows) Close() (err error) {
	for _, b := range it.branches {
		if b.rows != nil {
			err = cmp.Or(err, b.rows.Close())
		}
	}
	it.branches = nil
	return err
}

// interleavedInputs returns the rows of a UNION ALL of tails.
func (n *appendNode) interleavedInputs(r *run, outer *frame) (Rows, error) {
	branches := make([]branch, len(n.inputs))
	for i, in := range n.inputs {
		branches[i] = branch{tailUse: n.tails[i], open: func() (Rows, error) {
			if n.tails[i].follows {
				return in.open(r, outer)
			}
			return atSnapshot(in)(r, outer)
		}}
	}
	return interleaved(r, branches)
}

// interleavedLateral returns the rows of a lateral join that follows one tail for each row of the left input. It
// closes the left input.
func (n *joinNode) interleavedLateral(left Rows, r *run, outer *frame) (Rows, error) {
	branches, err := n.lateralBranches(left, r, outer)
	if err := cmp.Or(err, left.Close()); err != nil {
		return nil, err
	}
	if n.tails.blocks && len(branches) > 1 {
		return nil, errBlocks("LATERAL")
	}
	return interleaved(r, branches)
}

func (n *joinNode) lateralBranches(left Rows, r *run, outer *frame) (branches []branch, _ error) {
	kept := r.NewBudget("join").At(&n.left)
	for left.Next(r.Ctx) {
		row := datum.CloneRow(left.Row())
		if err := kept.AddBytes(datum.RowSize(row) + joinRowSize); err != nil {
			return nil, err
		}
		open := func() (Rows, error) {
			rows := n.lateralRows(relation.RowsOf(), r, outer)
			rows.openRight(row)
			return rows, rows.err
		}
		branches = append(branches, branch{open: open, tailUse: n.tails})
	}
	return branches, left.Err()
}
