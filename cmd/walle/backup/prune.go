package backup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/replication"
)

// Pruning removes records, the oldest first, and then the files that no other record needs. So wherever it is killed,
// all records that remain can be restored, and the next prune finishes the job.
//
// A run that begins meanwhile is safe without a lock. It reads a newer catalog and later trim points than the pruning
// run, so it needs no entry that is removed. For a run that began earlier see history.checkAlone.

// pruneFor prunes after now has become the newest record.
func (r *run) pruneFor(ctx context.Context, now *record) error {
	newest := len(r.history.records) - 1
	expired := min(r.expired(now), newest)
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
	return r.shortenFiles(ctx, needed, now)
}

// makeRoom prunes as if now had been written, for which the disk is too full. The last record stays until then, even
// if it loses files: a place is never without one.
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

// expired returns how many records are not needed to restore any time within r.keep before now. The last record before
// that period is needed. The clocks of the node and of this machine must both agree that a record is old.
func (r *run) expired(now *record) int {
	if r.keep == 0 {
		return len(r.history.records)
	}
	present := now.Began
	if here := time.Now(); here.Before(present) {
		present = here
	}
	n, records := 0, r.history.records
	for i := 0; i < len(records) && !records[i].began.After(present.Add(-r.keep)); i++ {
		if !records[i].began.Before(records[n].began) { // otherwise its clock was behind, and it stands for no other
			n = i
		}
	}
	return n
}

// span is the entries after base up to last.
type span struct{ base, last replication.EntryID }

// need is what the remaining records need of a stream.
type need struct {
	span
	baseSoon replication.EntryID // what base will be once the records of another object.MaxPeriod have expired
}

// needed returns the entries of each stream that must stay for now and for the records from first up to, but
// excluding, end. Of the streams that still exist, all later entries stay too: another run may have written them.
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
	for i := first; i < end; i++ {
		kept, err := r.history.read(ctx, i)
		if err != nil {
			return nil, fmt.Errorf("cannot tell which files are needed: %w. Repair or remove that record", err)
		}
		for _, s := range kept.Streams {
			add(kept, &s, s.Last.ID)
		}
	}
	return needed, nil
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
			continue // it may be a new stream, which another run has seen
		}
		var kept []*file
		for _, f := range d.files {
			if f.last.ID > keep.base && f.before.ID < keep.last {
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
