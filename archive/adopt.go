package archive

import (
	"cmp"
	"context"
	"errors"

	"github.com/walle-log/walle/catalog/state"
)

// ErrNoArchive means that no location is set.
var ErrNoArchive = errors.New("the cluster has no archive")

// ErrRecovering means that a recovery has yet to read the records. It trusts those of an archive that is Owned (A9).
var ErrRecovering = errors.New("the recovery of the cluster has not ended")

// Adopt makes the current location Owned, on an operator's word that no other cluster needs it (A8). A cluster that had
// it before finds it Foreign at its next start or recovery. One that runs with a majority disputes it (A7).
// It may fail with ErrNoArchive, ErrRecovering, a *DisputeError or a *SetupError.
func (o *Ownership) Adopt(ctx context.Context) error {
	s := o.service
	snapshot, err := s.freshCatalog(ctx)
	if err != nil {
		return err
	}
	a := snapshot.Archive()
	at, ok := a.Location(a.Current)
	if !ok {
		return ErrNoArchive
	}
	rival, _, err := o.FindRival(ctx, a, at) // the catalog may not know of one yet
	if err != nil {
		return s.unusable(ctx, s.cfg.Self, err)
	}
	if rival != "" {
		return &DisputeError{rival}
	}
	if _, waits := snapshot.AwaitsRemaining(); waits {
		return ErrRecovering
	}
	if err := o.takeOver(ctx, at); err != nil {
		return s.unusable(ctx, s.cfg.Self, err)
	}
	o.acquire(ctx, o.tenure(at, 0), title{Standing: Owned})
	return nil
}

// takeOver registers this node last, so that a failure leaves no two clusters that may delete.
func (o *Ownership) takeOver(ctx context.Context, at state.Location) error {
	cfg := &o.service.cfg
	root, err := o.service.Root(ctx, at)
	if err != nil {
		return err
	}
	if err := root.UnregisterExcept(ctx, cfg.Self); err != nil {
		return err
	}
	err = root.register(ctx, cfg.Self, registration{cfg.Site, true})
	return cmp.Or(err, root.Check(ctx)) // it may have been unmounted meanwhile
}
