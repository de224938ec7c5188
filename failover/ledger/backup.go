package ledger

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"slices"
	"time"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/failover/decide"
)

// ErrNoBackup means that there is nothing to clone or restore from.
var ErrNoBackup = errors.New("there is no base backup: the primary has not completed one yet, or a stream was trimmed")

const backupSuffix = "_backups"

// MaxName is the length of the longest name of a ledger, in bytes.
const MaxName = 63 - len(backupSuffix)

func (l *Ledger) backupStream() string { return l.name + backupSuffix }

// create creates a stream if it is missing. Each stream gets a service of its own. The stream of backups is claimed
// only now and then, so if it shared the ledger's service, walle status would report that it has lost its leader.
func (l *Ledger) create(ctx context.Context, stream string) error {
	return l.client.Create(ctx, stream, client.StreamOptions{Service: stream})
}

// campaign claims the ledger or its backups. A restored ledger has a new name but keeps its old service, so the
// claim accepts any service. The entries show whether a stream really is a ledger.
func (l *Ledger) campaign(ctx context.Context, stream string, opts client.Options) (*client.Claim, error) {
	opts.Service = client.AnyService
	return l.client.Campaign(ctx, stream, opts)
}

// Prepare creates the streams that are missing, and fails if one holds something else.
func (l *Ledger) Prepare(ctx context.Context) error {
	// If a stream that was seen before is missing, it was dropped. Creating a new one would block its restore.
	if l.Seen().Entry == 0 {
		if err := l.create(ctx, l.name); err != nil {
			return err
		}
	}
	if _, err := l.State(ctx); err != nil {
		return err
	}
	if err := l.create(ctx, l.backupStream()); err != nil {
		return err
	}
	return l.checkBackupStream(ctx)
}

func (l *Ledger) checkBackupStream(ctx context.Context) error {
	for stored, err := range l.client.Read(ctx, l.backupStream(), client.Position{}) {
		if err != nil {
			return err
		}
		if e, _ := decode(l.backupStream(), stored); e.kind == kindBackup {
			break
		}
		return foreign(l.backupStream(), stored.Entry)
	}
	return nil
}

// Backups returns those backups of a state whose entries are all kept, oldest first.
func (l *Ledger) Backups(ctx context.Context, s decide.State) ([]decide.Backup, error) {
	if len(s.Backups) == 0 {
		return nil, nil
	}
	data, err := l.kept(ctx, l.backupStream())
	if err != nil {
		return nil, err
	}
	log, err := l.kept(ctx, l.name)
	return decide.Usable(s.Backups, data, log), err
}

// lists returns an iterator. It yields the usable backups of state s, and then those of earlier states, because each
// state lists only the recent backups.
func (l *Ledger) lists(ctx context.Context, s decide.State) iter.Seq2[[]decide.Backup, error] {
	return func(yield func([]decide.Backup, error) bool) {
		var err error
		for err == nil && len(s.Backups) > 0 {
			if !yield(l.Backups(ctx, s)) {
				return
			}
			s, _, err = l.stateAt(ctx, s.Backups[0].WAL.Last) // just before that backup was listed
		}
		if err != nil && !errors.Is(err, client.ErrTrimmed) {
			yield(nil, err)
		}
	}
}

// Restorable returns the latest usable backups that were complete by a time, oldest first. The zero time stands for now.
func (l *Ledger) Restorable(ctx context.Context, s decide.State, t time.Time) ([]decide.Backup, error) {
	none := ErrNoBackup
	for backups, err := range l.lists(ctx, s) {
		if err != nil {
			return nil, err
		}
		if len(backups) == 0 {
			continue
		}
		if t.IsZero() || !backups[0].Time.After(t) {
			return slices.DeleteFunc(backups, func(b decide.Backup) bool { return !t.IsZero() && b.Time.After(t) }), nil
		}
		none = fmt.Errorf("the earliest time that can be restored is %s", backups[0].Time.Format(time.RFC3339Nano))
	}
	return nil, none
}

// AllBackups returns every usable backup, oldest first.
func (l *Ledger) AllBackups(ctx context.Context) (all []decide.Backup, err error) {
	s, err := l.State(ctx)
	if err != nil {
		return nil, err
	}
	for backups, err := range l.lists(ctx, s) {
		if err != nil {
			return nil, err
		}
		all = append(backups, all...)
	}
	if len(all) == 0 {
		return nil, ErrNoBackup
	}
	return all, nil
}

// Archived reports whether the streams of WAL and of backups use the archive.
func (l *Ledger) Archived(ctx context.Context) (wal, backups bool, err error) {
	if wal, err = l.client.Archived(ctx, l.name); err != nil {
		return false, false, err
	}
	backups, err = l.client.Archived(ctx, l.backupStream())
	return wal, backups, err
}

func (l *Ledger) kept(ctx context.Context, stream string) (decide.Range, error) {
	first, err := l.client.Oldest(ctx, stream)
	if err != nil {
		return decide.Range{}, err
	}
	tail, err := l.client.Tail(ctx, stream)
	return decide.Range{First: first, Last: tail.Entry}, err
}

// Download writes a backup's tar file to out. The file is intact only if there is no error.
func (l *Ledger) Download(ctx context.Context, b decide.Backup, out io.Writer) error {
	var sum uint32
	for stored, err := range l.client.Read(ctx, l.backupStream(), client.Position{Entry: b.Data.First - 1}) {
		if err != nil {
			return err
		}
		e, err := decode(l.backupStream(), stored)
		if err != nil {
			return err
		}
		if _, err := out.Write(e.body); err != nil {
			return err
		}
		sum = crc32.Update(sum, crc32.IEEETable, e.body)
		if stored.Entry >= b.Data.Last {
			break
		}
	}
	if sum != b.Sum {
		return fmt.Errorf("the base backup at entry %d of stream %q has a wrong checksum", b.Data.First, l.backupStream())
	}
	return nil
}
