package ledger

import (
	"bufio"
	"context"
	"errors"
	"hash/crc32"
	"io"
	"slices"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/cmd/walle/postgres/decide"
)

// ErrNoRoom means that a backup would take the space that WAL needs.
var ErrNoRoom = errors.New("it would leave too little space for WAL on WALLE's nodes: add space, or shorten --keep")

// Rehearse fails if Backup would, and stores nothing. A stream is trimmed only at its beginning, so the entries of a
// failed backup would stay for as long as the backups before it.
func Rehearse(allowance int64, take func(io.Writer) error) error {
	return (&packer{allowance: allowance, store: func([]byte) error { return nil }}).pack(take)
}

// Backup stores a base backup of at most allowance bytes, and lists it (P8). take writes the tar file, and returns when
// all WAL that was written meanwhile is in the stream.
func (w *Writer) Backup(ctx context.Context, allowance int64, take func(io.Writer) error) error {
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
	if err := p.pack(take); err != nil {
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

// packer turns a tar file into entries.
type packer struct {
	allowance int64
	store     func([]byte) error

	bytes int64  // of the entries
	sum   uint32 // of the file
}

func (p *packer) pack(take func(io.Writer) error) error {
	out := bufio.NewWriterSize(p, maxBody)
	if err := take(out); err != nil {
		return err
	}
	return out.Flush()
}

func (p *packer) Write(data []byte) (int, error) {
	p.sum = crc32.Update(p.sum, crc32.IEEETable, data)
	for body := range slices.Chunk(data, maxBody) {
		encoded := entry{kind: kindBackup, body: body}.encode()
		p.bytes += int64(len(encoded))
		if p.bytes > p.allowance {
			return 0, ErrNoRoom
		}
		if err := p.store(encoded); err != nil {
			return 0, err
		}
	}
	return len(data), nil
}
