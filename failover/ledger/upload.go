package ledger

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/failover/decide"
)

// ErrNoRoom means that a backup would take the space that WAL needs.
var ErrNoRoom = errors.New("it would leave too little space for WAL on WALLE's nodes: add space, or shorten --keep")

// ErrNoSpool means that a backup would add to the remains of interrupted uploads.
var ErrNoSpool = errors.New("interrupted uploads already take the space of a backup, and the primary's disk has no room " +
	"for a copy from which to resume: free twice the size of a backup there, or run walle postgres backup")

// Attempt describes how to take a base backup.
type Attempt struct {
	Server    string
	Allowance int64 // the most bytes that the backup may have
	Requested bool  // an operator has requested the backup, which overrides ErrNoSpool
	Spool     Spool
	// Take writes the tar file, and returns when all WAL that was written meanwhile is in the stream.
	Take func(io.Writer) error
}

// Backup stores a base backup, and lists it (P8). One entry is in flight at a time, so that commits never queue behind
// much of a backup.
//
// A stream is trimmed only at its beginning, so the entries of a failed backup would stay for as long as the backups
// before it. That is why the backup is completed in the spool first, from where Resume can continue the upload. If the
// spool gives up, the database is read again.
func (w *Writer) Backup(ctx context.Context, a Attempt) error {
	claim, err := w.ledger.claimBackups(ctx, client.Options{Lease: w.Claim.Lease()})
	if err != nil {
		return err
	}
	defer resign(claim)
	if _, err := w.ListResumed(ctx); err != nil {
		return err
	}
	b := decide.Backup{Data: decide.Range{First: claim.Tail() + 1}}
	if b.WAL.First, err = w.beginBackup(ctx); err != nil {
		return err
	}
	listed := w.State().Backups
	if len(listed) == 0 { // commits are waiting for the first backup, and a failed one can be trimmed
		return w.backUpDirectly(ctx, claim, a, b)
	}
	if b, err = a.pack(b, func(data []byte) error { a.Spool.Add(data); return nil }); err != nil {
		return err
	}
	if !a.Spool.Seal() {
		remains := claim.Tail() - listed[len(listed)-1].Data.Last
		if remains > b.Data.Last-b.Data.First && !a.Requested {
			return ErrNoSpool
		}
		return w.backUpDirectly(ctx, claim, a, b)
	}
	if err := w.announce(decide.Upload{Backup: b, Server: a.Server, Spool: a.Spool.ID()}); err != nil {
		return err
	}
	if err := upload(ctx, claim, b, a.Spool); err != nil {
		return err
	}
	return w.list(ctx, b)
}

// pack passes the entries of a backup to the function store, and fills in the backup's last entry, size and checksum.
func (a Attempt) pack(b decide.Backup, store func([]byte) error) (decide.Backup, error) {
	p := &packer{allowance: a.Allowance, store: store}
	err := p.pack(a.Take)
	b.Data.Last, b.Sum, b.Bytes = b.Data.First+p.entries-1, p.sum, p.bytes
	return b, err
}

func (w *Writer) backUpDirectly(ctx context.Context, claim *client.Claim, a Attempt, b decide.Backup) error {
	if err := w.announce(decide.Upload{}); err != nil {
		return err
	}
	b, err := a.pack(b, func(data []byte) error {
		_, err := claim.Append(ctx, data)
		return err
	})
	if err != nil {
		return err
	}
	return w.list(ctx, b)
}

// list adds a backup to the state. The backup's data and WAL must be committed.
func (w *Writer) list(ctx context.Context, b decide.Backup) error {
	backups, err := w.ledger.Backups(ctx, w.State())
	if err != nil {
		return err
	}
	// The new backup may have the ids of one that a recovery has dropped.
	backups = slices.DeleteFunc(backups, func(old decide.Backup) bool { return old.Data.Last >= b.Data.First })
	last, err := w.ledger.get(ctx, w.Claim.Tail())
	if err != nil {
		return err
	}
	b.WAL.Last, b.Time = last.stored.Entry, last.stored.Time
	return w.Update(func(s decide.State) decide.State {
		s.Backups, s.Upload = append(backups, b), decide.Upload{}
		return s
	})
}

func (l *Ledger) claimBackups(ctx context.Context, opts client.Options) (*client.Claim, error) {
	if err := l.create(ctx, l.backupStream()); err != nil {
		return nil, err
	}
	claim, err := l.campaign(ctx, l.backupStream(), opts)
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
	// Append the state again. All later entries point to this copy or a newer one, so a trim up to this backup leaves
	// their state readable.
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

// Interrupted returns the times of the first and the last entry that follow the newest backup. Such entries belong to
// uploads that were never completed. Both times are zero if there are none.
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
