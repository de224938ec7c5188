package ledger

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/failover/decide"
)

// Spool holds the entries of a backup until they are uploaded, if it has the space. See instance.Spool.
type Spool interface {
	ID() string
	Add([]byte)
	Seal() (ok bool)
	Pieces() iter.Seq2[[]byte, error]
	Discard()
}

// Resume appends the rest of an interrupted upload, if the rest has at most allowance bytes. It discards a spool
// that is no longer needed. The server need not be the primary: the backup's WAL was committed before the upload
// began, so every later timeline has it.
//
// The entries of two backups never interleave. A primary that begins another backup first takes the claim of the
// stream of backups, and then replaces State.Upload; a primary of release 0.4 drops the field, because it does not
// know it. Resume takes the same claim, and only then reads the state.
func (l *Ledger) Resume(ctx context.Context, lease time.Duration, allowance int64, spool Spool) error {
	if _, wanted, err := l.uploadOf(ctx, spool); !wanted { // check first, so as not to wait for another backup's claim in vain
		return err
	}
	claim, err := l.claimBackups(ctx, client.Options{Lease: lease})
	if err != nil {
		return err
	}
	defer resign(claim)
	b, wanted, err := l.uploadOf(ctx, spool)
	if !wanted {
		return err
	}
	if b.BytesAfter(claim.Tail()) > allowance {
		return ErrNoRoom
	}
	return upload(ctx, claim, b, spool)
}

// uploadOf returns the backup in a spool, or discards the spool if the state does not announce it.
func (l *Ledger) uploadOf(ctx context.Context, spool Spool) (_ decide.Backup, wanted bool, _ error) {
	s, err := l.State(ctx)
	if err != nil {
		return decide.Backup{}, false, err
	}
	if s.Upload.Spool != spool.ID() {
		spool.Discard()
		return decide.Backup{}, false, nil
	}
	return s.Upload.Backup, true, nil
}

// upload appends those entries of a backup that the stream lacks, and then discards its spool.
func upload(ctx context.Context, claim *client.Claim, b decide.Backup, spool Spool) error {
	id := b.Data.First
	for data, err := range spool.Pieces() {
		if err == nil && id == claim.Tail()+1 {
			_, err = claim.Append(ctx, data)
		}
		if err != nil {
			return err
		}
		id++
	}
	spool.Discard()
	if claim.Tail() != b.Data.Last { // the stream was replaced, or the spool was cut off
		return fmt.Errorf("the upload ends at entry %d instead of %d", claim.Tail(), b.Data.Last)
	}
	return nil
}

// ListResumed adds to the state the backup of an upload that Resume has completed, if there is one. It first reads
// the whole backup back. That check matters because another writer may have claimed the stream between the two
// parts of the upload, and older backups expire once this one is listed (P8).
func (w *Writer) ListResumed(ctx context.Context) (listed bool, err error) {
	u := w.State().Upload
	if !u.Pending() {
		return false, nil
	}
	tail, err := w.ledger.client.Tail(ctx, w.ledger.backupStream())
	if err != nil || tail.Entry < u.Data.Last {
		return false, err
	}
	err = w.ledger.Download(ctx, u.Backup, io.Discard)
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}
	if err != nil {
		return false, errors.Join(err, w.announce(decide.Upload{}))
	}
	err = w.list(ctx, u.Backup)
	return err == nil, err
}

func (w *Writer) announce(u decide.Upload) error {
	return w.Update(func(s decide.State) decide.State { s.Upload = u; return s })
}
