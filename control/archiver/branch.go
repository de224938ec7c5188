package archiver

import (
	"context"
	"slices"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog/state"
)

// brancher begins a branch (A9), once in the life of a process, unless the cluster is known to own its archive. A copy
// that cannot reach the store needs one too. Every member of the catalog has a brancher: a needless branch does no harm.
type brancher struct {
	*Archiver
	done bool
}

func (b *brancher) turn(ctx context.Context) {
	s := b.cfg.Catalog.Snapshot()
	_, recovering := s.AwaitsRemaining()
	mayBeCopy := func(at state.Location) bool { return b.cfg.Archive.Ownership.Establish(ctx, at) < archive.Owned }
	if b.done || recovering || !s.System().Has(b.cfg.Self) || !slices.ContainsFunc(s.Archive().InUse(), mayBeCopy) {
		return
	}
	branch := state.ArchiveChanged{Action: state.AddBranch, Signature: b.cfg.Random()}
	if b.change(ctx, branch) == nil {
		b.done = b.change(ctx, branch) == nil // see Branches.Committed
	}
}
