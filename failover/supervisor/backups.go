package supervisor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/internal/backoff"
)

const (
	checkBackups   = 10 * time.Second
	maxBackupDelay = 6 * time.Hour   // the longest delay after failures
	minResume      = 2 * time.Minute // the least time that a server gets to resume its upload
)

var errInterrupted = errors.New("the upload of a base backup was interrupted")

// backups takes a primary's base backups, one at a time.
type backups struct {
	*primary
	requests chan roster.Request
	delay    backoff.Delay
}

func newBackups(p *primary) *backups {
	return &backups{p, make(chan roster.Request, 1), backoff.Delay{Min: min(checkBackups, p.BackupEvery), Max: maxBackupDelay}}
}

// takeFirst returns when the database has a backup.
func (b *backups) takeFirst(ctx context.Context) error {
	for len(b.writer.State().Backups) == 0 {
		b.Log.Info("commits wait for the first base backup")
		if err := b.take(ctx, false); err != nil {
			b.status.warnOf(aboutBackups, fmt.Errorf("commits wait for the first base backup: %w", err))
			if !sleep(ctx, min(b.delay.Next(), 10*time.Minute)) {
				return context.Cause(ctx)
			}
		}
	}
	b.status.warn(aboutBackups)
	b.delay.Reset()
	return nil
}

func (b *backups) request(request roster.Request) {
	select {
	case b.requests <- request:
	default:
		b.status.answer(request, errors.New("another backup is already waiting for its turn"))
	}
}

// refuseWaiting refuses a waiting request for a backup that will no longer be taken.
func (b *backups) refuseWaiting() {
	select {
	case request := <-b.requests:
		b.status.answer(request, errors.New("it has stopped being the primary"))
	default:
	}
}

// keep takes a backup whenever one is due or requested.
func (b *backups) keep(ctx context.Context) {
	for {
		var err error
		select {
		case <-ctx.Done():
			for _, about := range []topic{aboutBackups, aboutTrims, aboutRetention, aboutRoom, aboutExpiry} {
				b.status.warn(about)
			}
			return
		case request := <-b.requests:
			err = b.take(ctx, true)
			b.status.answer(request, err)
		case <-time.After(b.delay.Next()):
			err = b.takeIfDue(ctx)
		}
		if ctx.Err() == nil {
			b.status.warnOf(aboutBackups, err)
		}
		if err == nil {
			b.delay.Reset()
		}
	}
}

// takeIfDue takes a backup if the last one is too old, or has lost entries.
func (b *backups) takeIfDue(ctx context.Context) error {
	listed, err := b.writer.ListResumed(ctx)
	if err != nil {
		return err
	}
	if listed {
		b.Log.Info("took a base backup", "resumed", true)
		b.expire(ctx, b.writer)
	}
	usable, err := b.ledger.Backups(ctx, b.writer.State())
	if err != nil {
		return err
	}
	if len(usable) < len(b.writer.State().Backups) {
		b.status.warn(aboutTrims, "base backups or their WAL are missing: do not trim the streams, or give them a retention")
	}
	due, err := b.isDue(ctx, usable)
	if err != nil {
		return err
	}
	if !due {
		// Check the retention now, so that its warnings come before the next trim.
		keep, err := b.retention(ctx, b.writer.State())
		if err != nil {
			return err
		}
		return b.writer.SetKeeper(keep.Keeper)
	}
	return b.take(ctx, false)
}

func (b *backups) isDue(ctx context.Context, usable []decide.Backup) (bool, error) {
	if len(usable) == 0 {
		return true, nil
	}
	newest := usable[len(usable)-1]
	if time.Since(newest.Time) < b.BackupEvery {
		return false, nil
	}
	first, last, err := b.ledger.Interrupted(ctx, newest)
	if err != nil {
		return false, err
	}
	limit := min(b.BackupEvery, maxBackupDelay)
	if u, retry := b.writer.State().Upload, last.Add(max(limit, minResume)); u.Pending() && time.Now().Before(retry) {
		return false, fmt.Errorf("%w: another is taken after %s, unless %q continues it",
			errInterrupted, retry.Format(time.RFC3339), u.Server)
	}
	if retry := decide.RetryAt(first, last, limit); time.Now().Before(retry) {
		return false, fmt.Errorf("%w: the next attempt comes after %s", errInterrupted, retry.Format(time.RFC3339))
	}
	return true, nil
}

func (b *backups) take(ctx context.Context, requested bool) error {
	if err := b.writer.Restate(); err != nil { // expiry is measured from the time of the last entry
		return err
	}
	b.expire(ctx, b.writer)
	err := b.withSpool(ctx, func(ctx context.Context) error { return b.store(ctx, requested) })
	b.expire(ctx, b.writer)
	if err != nil {
		return fmt.Errorf("take a base backup: %w", err)
	}
	b.Log.Info("took a base backup")
	return nil
}

func (b *backups) store(ctx context.Context, requested bool) error {
	// ErrNoRoom is not final: the database may have shrunk, so a new backup may fit.
	if err := b.resume(ctx); err != nil && !errors.Is(err, ledger.ErrNoRoom) {
		return err
	}
	spool := b.in.NewSpool()
	defer spool.Close()
	return b.withRoom(ctx, aboutRoom, func(ctx context.Context, allowance int64) error {
		return b.writer.Backup(ctx, ledger.Attempt{
			Server: b.Name, Allowance: allowance, Requested: requested, Spool: spool,
			Take: func(out io.Writer) error { return b.read(ctx, out) },
		})
	})
}

// read implements ledger.Attempt.Take.
func (b *backups) read(ctx context.Context, out io.Writer) error {
	end, err := b.run.Backup(ctx, out)
	if err != nil {
		return err
	}
	return poll(ctx, pollServer, func() (bool, error) { return b.writer.State().End >= end, nil })
}
