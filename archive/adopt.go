package archive

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/catalog/state"
)

// The errors of Adopt, besides a *SetupError.
var (
	ErrNoArchive = errors.New("the cluster has no archive")
	ErrDisputed  = errors.New("another history of this cluster has used the archive")
)

// Adopt makes the current location Owned, on an operator's word that no other cluster needs it (A8). A cluster that had
// it before finds it Foreign at its next start. One that is running still disputes it (A7).
func (o *Ownership) Adopt(ctx context.Context) error {
	s := o.service
	snapshot, err := s.freshCatalog(ctx)
	if err != nil {
		return err
	}
	a := snapshot.Archive()
	at, ok := a.Location(a.Current)
	switch {
	case !ok:
		return ErrNoArchive
	case a.Disputed(at.ID):
		return ErrDisputed
	}
	if err := o.takeOver(ctx, at); err != nil {
		return s.unusable(ctx, s.cfg.Self, err)
	}
	o.acquire(ctx, tenure{Location: at}, title{Standing: Owned})
	return nil
}

// takeOver registers this node last, so that a failure leaves no two clusters that may delete.
func (o *Ownership) takeOver(ctx context.Context, at state.Location) error {
	cfg := &o.service.cfg
	root, err := o.service.Root(ctx, at)
	if err != nil {
		return err
	}
	return root.whileMounted(ctx, func() error {
		if err := root.UnregisterExcept(ctx, cfg.Self); err != nil {
			return err
		}
		if err := root.confirmRecords(ctx, cfg.Catalog.Snapshot()); err != nil {
			return err
		}
		return root.register(ctx, cfg.Self, registration{cfg.Site, true})
	})
}

// confirmationsAtOnce is how many streams confirmRecords works on at the same time.
const confirmationsAtOnce = 16

// confirmRecords confirms the records that the catalog knows to be its own. A clone may have written the others.
func (r Root) confirmRecords(ctx context.Context, s *state.Snapshot) error {
	all, err := r.AllRecords(ctx)
	if err != nil {
		return err
	}
	confirming, live := errgroup.WithContext(ctx)
	confirming.SetLimit(confirmationsAtOnce)
	for d := range s.Archived() {
		if records := all[d.ID]; !d.IsRecovering() && records.After(d.Archived.Revision) == "" {
			confirming.Go(func() error { return records.Confirm(live) })
		}
	}
	return confirming.Wait()
}
