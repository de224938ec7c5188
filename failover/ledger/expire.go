package ledger

import (
	"context"
	"errors"
	"time"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/failover/decide"
)

// Retention says which backups are kept.
type Retention struct {
	decide.Keeper
	Archived bool // both streams use the archive
}

// window is how far the backups that the state lists must reach back, counted from the last entry.
func (r Retention) window() time.Duration {
	if r.Archived {
		return max(r.Keep, r.KeepArchived)
	}
	return r.Keep
}

// trims reports whether the entries before the window are trimmed.
func (r Retention) trims() bool { return !r.Archived || r.KeepArchived > 0 }

// SetKeeper records the server whose retention periods apply. It does nothing before the database exists.
func (w *Writer) SetKeeper(k decide.Keeper) error {
	if s := w.State(); s.Empty() || s.Keeper == k {
		return nil
	}
	return w.Update(func(s decide.State) decide.State { s.Keeper = k; return s })
}

// Expire removes the backups and the WAL that are no longer needed (P8). It first trims the streams, and then removes
// the backups from the state's list. Changing that list takes an append, which a full disk would refuse. It must not
// run during Backup.
func (w *Writer) Expire(ctx context.Context, keep Retention) error {
	s := w.State()
	if len(s.Backups) == 0 {
		return w.trimAttempts(ctx)
	}
	usable, err := w.ledger.Backups(ctx, s)
	if err != nil || len(usable) == 0 {
		return err
	}
	last, err := w.ledger.get(ctx, w.Claim.Tail())
	if err != nil {
		return err
	}
	now := last.stored.Time
	// After the nodes' clocks were ahead, entries are dated in the future for a while. That must not expire
	// backups.
	if here := time.Now(); here.Before(now) {
		now = here
	}
	horizon := now.Add(-keep.window())
	needed := decide.Keep(usable, horizon)
	if keep.trims() && decide.Covers(needed, horizon) {
		err := w.trimBackups(ctx, needed[0].Data.First)
		if IsHeld(err) { // Resume may hold the stream of backups, and a promotion must not wait for it
			return nil
		}
		if err := errors.Join(err, w.trimWAL(ctx, needed[0].WAL.First)); err != nil {
			return err
		}
	}
	if len(needed) == len(s.Backups) {
		return nil
	}
	return w.Update(func(s decide.State) decide.State { s.Backups = needed; return s })
}

// trimAttempts removes the remains of failed attempts at the first backup. It keeps entries that are older than
// the stream of WAL. Those are backups of a database that was dropped, perhaps by mistake, so they stay until they
// expire.
func (w *Writer) trimAttempts(ctx context.Context) error {
	l := w.ledger
	left, err := l.kept(ctx, l.backupStream())
	if err != nil || left.First > left.Last || w.State().Empty() {
		return err
	}
	founded, err := l.get(ctx, 1)
	if err != nil {
		return err
	}
	oldest, err := l.client.Get(ctx, l.backupStream(), client.Position{Entry: left.First})
	if err != nil || oldest.Time.Before(founded.stored.Time) {
		return err
	}
	if !w.Claim.Valid() { // the entries may be a successor's backup
		return errors.New("the claim has ended")
	}
	return w.trimBackups(ctx, left.Last+1)
}

func (w *Writer) trimWAL(ctx context.Context, first int64) error {
	if oldest, err := w.ledger.client.Oldest(ctx, w.ledger.name); err != nil || oldest >= first {
		return err
	}
	return w.Claim.Trim(ctx, first)
}

func (w *Writer) trimBackups(ctx context.Context, first int64) error {
	if oldest, err := w.ledger.client.Oldest(ctx, w.ledger.backupStream()); err != nil || oldest >= first {
		return err
	}
	claim, err := w.ledger.claimBackups(ctx, client.Options{Lease: w.Claim.Lease(), NoWait: w.State().Upload.Pending()})
	if err != nil {
		return err
	}
	defer resign(claim)
	return claim.Trim(ctx, first)
}
