package archiver

import (
	"context"
	"slices"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog/state"
)

// brancher begins a branch (A9), once in the life of a process, unless the node learns within a tick that the cluster owns
// its archive. It does not wait for the store: a copy takes appends meanwhile, and a needless branch does no harm. Every
// member of the catalog has a brancher.
type brancher struct {
	*Archiver
	unsure bool // in the previous turn
	done   bool
}

func (b *brancher) turn(ctx context.Context) {
	s, wasUnsure := b.cfg.Catalog.Snapshot(), b.unsure
	b.unsure = slices.ContainsFunc(s.Archive().InUse(), func(at state.Location) bool {
		return b.cfg.Archive.Ownership.Standing(at) < archive.Owned
	})
	_, recovering := s.AwaitsRemaining()
	if b.done || !wasUnsure || !b.unsure || recovering || !s.System().Has(b.cfg.Self) {
		return
	}
	branch := state.ArchiveChanged{Action: state.AddBranch, Signature: b.cfg.Random()}
	if b.change(ctx, branch) == nil {
		b.done = b.change(ctx, branch) == nil // see Branches.Committed
	}
}
