package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/replication"
)

// Pruning removes records, the oldest first, and then the files that no other record needs. So if a prune is killed at
// any point, all remaining records can be restored, and the next prune finishes the job.
//
// A run that begins meanwhile is safe without a lock. It reads a newer catalog and later trim points than the pruning
// run, so it needs no entry that is removed. For a run that began earlier see history.checkAlone.

// pruneFor prunes the backup. The parameter now is the record that has just become the newest.
func (r *run) pruneFor(ctx context.Context, now *record) error {
	newest := len(r.history.records) - 1
	expired := min(r.expired(now), newest)
	if stay, err := r.allFilesStay(ctx, expired, newest, now); err != nil {
		return err
	} else if stay {
		return r.removeRecords(ctx, expired)
	}
	needed, err := r.needed(ctx, expired, newest, now)
	if err == nil {
		err = r.removeRecords(ctx, expired)
	}
	if err == nil {
		err = r.removeFiles(ctx, needed, now)
	}
	if err != nil || slices.ContainsFunc(r.failed, isDiskFull) { // new entries get the free space first
		return err
	}
	return r.shortenFiles(ctx, needed)
}

// makeRoom prunes when the disk is too full to write the new record, which is the parameter now. It prunes as if that
// record had been written. The last existing record stays until the new one is written, even if it loses files, so
// that a backup always has a record.
func (r *run) makeRoom(ctx context.Context, now *record) error {
	all, expired := len(r.history.records), r.expired(now)
	needed, err := r.needed(ctx, expired, all, now)
	if err == nil && r.history.format1 == nil {
		err = r.history.checkAlone(ctx)
	}
	if err == nil {
		err = r.removeRecords(ctx, min(expired, all-1))
	}
	if err == nil {
		err = r.removeFiles(ctx, needed, now)
	}
	return err
}

// span is the entries after base up to last.
type span struct{ base, last replication.EntryID }

// need is the range of a stream's entries that the remaining records need.
type need struct {
	span
	baseSoon replication.EntryID // the value of base after the records of one more object.MaxPeriod have expired
}

// includes reports whether a file has a needed entry.
func (n need) includes(f *file) bool { return f.last.ID > n.base && f.before.ID < n.last }

// shortens reports whether a file is to be replaced by a copy without its unneeded entries: see shortenFiles.
func (n need) shortens(f *file) bool {
	return !f.lost && f.before.ID < n.base && f.last.ID > max(n.base, n.baseSoon)
}

// needed returns, for each stream, the entries that must be kept for the new record (the parameter now) and for the
// records at indexes [first, end). For streams that still exist, all later entries are kept too, because another run
// may have written them.
func (r *run) needed(ctx context.Context, first, end int, now *record) (map[streamKey]need, error) {
	oldest := now.Began
	if first < end {
		oldest = r.history.records[first].began
	}
	needed := make(map[streamKey]need)
	add := func(in *record, s *stream, last replication.EntryID) {
		n, known := needed[s.key()]
		if !known {
			n.base = s.Base.ID
		}
		n.span = span{min(n.base, s.Base.ID), max(n.last, last)}
		if in.Began.Sub(oldest) <= object.MaxPeriod {
			n.baseSoon = max(n.baseSoon, s.Base.ID)
		}
		needed[s.key()] = n
	}
	for _, s := range now.byKey() {
		add(now, s, streamEnd)
	}
	defer r.history.expect(r.history.records[first:end])()
	for i := first; i < end; i++ {
		kept, err := r.readKept(ctx, i)
		if err != nil {
			return nil, err
		}
		for _, s := range kept.Streams {
			add(kept, &s, s.Last.ID)
		}
	}
	return needed, nil
}

// allFilesStay is a shortcut that reports whether a prune can leave all files alone. It reads only two of the records
// that the method needed would read. It assumes that trim points only rise, and that dropped streams do not return. A
// recovery breaks both assumptions, so this result is never used to remove a file.
//
// The files of a stream that is younger than the oldest record always stay. If a killed run has left a file that no
// record needs, the file is removed no later than if that run had succeeded.
func (r *run) allFilesStay(ctx context.Context, first, end int, now *record) (bool, error) {
	if first == end {
		return false, nil
	}
	oldest, err := r.readKept(ctx, first)
	if err != nil {
		return false, err
	}
	dayLater := r.history.at(oldest.Began.Add(object.MaxPeriod))
	soon, err := r.readKept(ctx, max(first, dayLater))
	if err != nil {
		return false, err
	}
	inOldest, inSoon, inNewest := oldest.byKey(), soon.byKey(), now.byKey()
	for key, d := range r.folders.byKey {
		s := cmp.Or(inOldest[key], inNewest[key])
		if len(d.files) == 0 || (inOldest[key] == nil && key.id > oldest.Settled) {
			continue
		}
		if s == nil {
			return false, nil
		}
		keep := need{span{s.Base.ID, streamEnd}, cmp.Or(inSoon[key], s).Base.ID}
		if slices.ContainsFunc(d.files, func(f *file) bool { return !keep.includes(f) || keep.shortens(f) }) {
			return false, nil
		}
	}
	return true, nil
}

// readKept reads a record that the prune keeps.
func (r *run) readKept(ctx context.Context, i int) (*record, error) {
	kept, err := r.history.read(ctx, i)
	if err != nil {
		return nil, fmt.Errorf("cannot tell which files are needed: %w. Repair or remove that record", err)
	}
	return kept, nil
}

// removeRecords removes the n oldest records.
func (r *run) removeRecords(ctx context.Context, n int) error {
	for range n {
		if err := r.place.Remove(ctx, r.history.records[0].String()); err != nil {
			return err
		}
		r.history.records = r.history.records[1:]
		r.summary.records++
	}
	return nil
}

func (r *run) removeFiles(ctx context.Context, needed map[streamKey]need, now *record) error {
	for key, d := range r.folders.byKey {
		keep, known := needed[key]
		if !known && key.id > now.Settled {
			continue // this may be a new stream that another run has seen
		}
		var kept []*file
		for _, f := range d.files {
			if keep.includes(f) {
				kept = append(kept, f)
				continue
			}
			if err := r.place.Remove(ctx, f.name); err != nil {
				return err
			}
			r.summary.files++
		}
		d.files = kept
	}
	return nil
}
