package ledger

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/cmd/walle/postgres/decide"
)

// ErrNoRoom means that a backup would take the space that WAL needs.
var ErrNoRoom = errors.New("it would leave too little space for WAL on WALLE's nodes: add space, or shorten --keep")

// Backup stores a base backup of at most allowance bytes, and lists it (P8). take writes the tar file, and returns when
// all WAL that was written meanwhile is in the stream.
func (w *Writer) Backup(ctx context.Context, allowance int64, spool Spool, take func(io.Writer) error) error {
	claim, err := w.claimBackups(ctx)
	if err != nil {
		return err
	}
	defer resign(claim)
	// This comes first, since the new backup may get the ids of one that a recovery has dropped.
	backups, err := w.ledger.Backups(ctx, w.State())
	if err != nil {
		return err
	}
	b := decide.Backup{Data: decide.Range{First: claim.Tail() + 1}}
	if b.WAL.First, err = w.beginBackup(ctx); err != nil {
		return err
	}
	// One entry is in flight at a time, so that commits never queue behind much of a backup.
	p := &packer{allowance: allowance, store: func(data []byte) error {
		_, err := claim.Append(ctx, data)
		return err
	}}
	if len(w.State().Backups) == 0 { // commits are waiting, and a failed first backup is trimmed
		err = p.pack(take)
	} else {
		err = p.packWhole(spool, take)
	}
	if err != nil {
		return err
	}
	last, err := w.ledger.get(ctx, w.Claim.Tail())
	if err != nil {
		return err
	}
	b.WAL.Last, b.Data.Last, b.Sum, b.Bytes, b.Time = last.stored.Entry, claim.Tail(), p.sum, p.bytes, last.stored.Time
	return w.Update(func(s decide.State) decide.State { s.Backups = append(backups, b); return s })
}

func (w *Writer) claimBackups(ctx context.Context) (*client.Claim, error) {
	l := w.ledger
	claim, err := l.client.Campaign(ctx, l.backupStream(), client.Options{Lease: w.Claim.Lease(), Create: true})
	if err != nil {
		return nil, err
	}
	if err := l.checkBackupStream(ctx); err != nil {
		resign(claim)
		return nil, err
	}
	return claim, nil
}

// beginBackup returns the first entry of WAL that a backup needs if it begins now.
func (w *Writer) beginBackup(ctx context.Context) (int64, error) {
	// The entries from here on point to this state or a later one, so a trim leaves them readable.
	if err := w.Restate(); err != nil {
		return 0, err
	}
	s, last, err := w.ledger.load(ctx)
	if err != nil {
		return 0, err
	}
	// The backup begins after s.End, and a standby asks for whole segments.
	first, err := w.ledger.find(ctx, s.History, last, s.SegmentSize.Start(s.End))
	return min(first.stored.Entry, last.state), err
}

// Interrupted returns the times of the first and the last entry after a backup, which belong to uploads that were never
// completed if that backup is the newest. Both are zero if there are none.
func (l *Ledger) Interrupted(ctx context.Context, newest decide.Backup) (first, last time.Time, err error) {
	tail, err := l.client.Tail(ctx, l.backupStream())
	if err != nil || tail.Entry <= newest.Data.Last {
		return first, last, err
	}
	oldest, err := l.client.Get(ctx, l.backupStream(), client.Position{Entry: newest.Data.Last + 1})
	if err != nil {
		return first, last, err
	}
	latest, err := l.client.Get(ctx, l.backupStream(), tail)
	return oldest.Time, latest.Time, err
}
