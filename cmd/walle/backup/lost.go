package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// A backup keeps what it has saved of entries that the cluster abandons later. The rest of the range is represented by
// a file without entries. Like any other file, its name has the chain checksums at both ends:
//
//	the cluster   1 … 100 | 101 … abandoned … 200 | 201 …
//	the files     1 ……………………… 150 | 151-200.lost | 201 …
//
// If a stream is trimmed up to an abandoned entry, the cluster does not know the chain of its Base, and reports 0.

const lostSuffix = ".lost"

// newLostFile describes the abandoned entries after before, up to last. Its name has last.At in place of a size.
func newLostFile(key streamKey, before, last position) *file {
	f := newFile(key, before, last, int(last.At))
	f.name, f.lost = strings.TrimSuffix(f.name, ".zst")+lostSuffix, true
	return f
}

func (p position) lacksChain() bool { return p.ID > 0 && p.Chain == 0 }

// copyAcross is like copy, for a stream that may have abandoned entries. last.Chain is used only if last is itself an
// abandoned entry.
func (c *copier) copyAcross(ctx context.Context, at *position, last position) error {
	if c.Abandoned != nil {
		if _, err := c.peek(ctx, streamEnd); err != nil {
			return err
		}
		if c.Base.ID > at.ID {
			*at = c.Base
		}
	}
	for _, lost := range c.Abandoned {
		if at.ID+1 < lost.First && lost.First <= last.ID {
			if err := c.copy(ctx, at, lost.First-1); err != nil {
				return err
			}
		}
		if lost.First <= at.ID+1 && at.ID < min(lost.Last, last.ID) {
			end, err := c.endOfLost(ctx, lost, last)
			if err == nil {
				err = c.putLost(ctx, *at, end)
			}
			if err != nil {
				return err
			}
			*at = end
		}
	}
	if at.ID >= last.ID {
		return nil
	}
	return c.copy(ctx, at, last.ID)
}

// endOfLost returns the end of an abandoned range. If last lies inside the range, the files already cover what
// follows. endOfLost then returns last, with the time of the following entry.
func (c *copier) endOfLost(ctx context.Context, lost state.LostRange, last position) (position, error) {
	if last.ID >= lost.Last {
		return position{lost.Last, lost.Chain, lost.Until}, nil
	}
	next, err := c.folder.find(ctx, last.ID+1, c.Last)
	if f := c.folder.lostAfter(last); next.At == 0 && f != nil {
		next = f.last
	}
	return position{last.ID, last.Chain, cmp.Or(next.At, lost.Until)}, err
}

func (c *copier) putLost(ctx context.Context, before, last position) error {
	f := newLostFile(c.key(), before, last)
	if err := c.folder.place.Put(ctx, f.name, []byte("These entries were lost, and are abandoned.\n")); err != nil {
		return err
	}
	c.folder.add(f)
	c.run.warn(fmt.Sprintf("stream %q: the entries %d to %d are abandoned, and the backup goes on without them", c.Name, before.ID+1, last.ID))
	return nil
}

// confirmLost is like confirm, for a position in an abandoned range. The cluster can confirm only the entries at the
// ends of the range. For the entries in between, the files are trusted unless a recovery may have replaced those
// entries.
func (c *copier) confirmLost(ctx context.Context, at position, lost state.LostRange) (bool, error) {
	if _, err := c.peek(ctx, streamEnd); err != nil || at.ID == lost.Last {
		return at.Chain == lost.Chain, err
	}
	var confirmed position
	if lost.First-1 > c.Base.ID {
		var err error
		if confirmed, err = c.peek(ctx, lost.First-1); err != nil {
			return false, err
		}
		if continues, err := c.folder.continues(ctx, confirmed, at); !continues {
			return false, err
		}
	}
	points, err := c.run.cluster.recoveries(ctx)
	return !slices.ContainsFunc(points[c.ID], func(p replication.EntryID) bool { return confirmed.ID <= p && p < at.ID }), err
}

// completeBase takes the chain of Base from the file with the next entry, if the cluster does not know it.
func (c *copier) completeBase(ctx context.Context, first *file) (err error) {
	switch {
	case !c.Base.lacksChain():
	case first.before.ID == c.Base.ID:
		err = c.folder.link(ctx, first)
		c.Base = first.before
	default:
		var found position
		found, err = c.folder.find(ctx, c.Base.ID, c.Last)
		c.Base = cmp.Or(found, c.Base)
	}
	return err
}

// lostAfter returns the file for the abandoned entries that follow a position, or nil.
func (d *folder) lostAfter(p position) *file {
	for _, f := range d.from(p.ID + 1) {
		if f.lost && (f.before.same(p) || f.before.ID < p.ID) {
			return f
		}
	}
	return nil
}

// checkLost warns of the abandoned entries of a job. It returns an error if the restored stream cannot have any.
func (r *restore) checkLost(ctx context.Context, j *job) error {
	files, err := j.folder.cover(ctx, j.Base, j.Last)
	for _, f := range files {
		if !f.lost {
			continue
		}
		first := max(f.before.ID, j.Base.ID) + 1
		j.Archived = true
		if !r.tiers.archives(j) {
			return fmt.Errorf("its entries %d to %d are abandoned, so it can only be restored into an archive. Set one with "+
				"ALTER CLUSTER SET (archive = …), or restore a part with --stream and %s", first, f.last.ID, flagsAround(j.Base.ID, first, f.last.ID))
		}
		r.bar.Line(fmt.Sprintf("WARNING: stream %q: the entries %d to %d are abandoned, and a read across them fails", j.as, first, f.last.ID))
	}
	if f := j.folder.lostAfter(j.Last); f != nil && r.cut {
		r.bar.Line(fmt.Sprintf("WARNING: stream %q: it ends before the abandoned entries %d to %d, whose ids will be issued again", j.as, j.Last.ID+1, f.last.ID))
	}
	return err
}

// flagsAround returns the flags that restore the entries after base except first..last, as advice to the user.
func flagsAround(base, first, last replication.EntryID) string {
	if first > base+1 {
		return fmt.Sprintf("--until %d or --from %d", first-1, last+1)
	}
	return fmt.Sprintf("--from %d", last+1)
}

// peekEnd calls cluster.peek for the job's last entry and the one after it, in the cluster's stream that has the job's
// name.
func (r *restore) peekEnd(ctx context.Context, j *job) (beginning, []replication.Entry, error) {
	b, entries, err := r.cluster.peek(ctx, extract{name: j.as, from: max(j.Last.ID, 1), limit: 2})
	if !hasCode(err, dataCorrupted) {
		return b, entries, err
	}
	dump, failed := r.cluster.dump(ctx)
	if failed != nil {
		return b, nil, failed
	}
	for _, s := range dump.Streams {
		if lost, _ := s.Abandoned.At(j.Last.ID); s.Name == j.as && lost.Last == j.Last.ID {
			b, entries, err = r.cluster.peek(ctx, extract{name: j.as, from: lost.Last + 1, limit: 1})
			return b, slices.Insert(entries, 0, replication.Entry{ID: lost.Last, Chain: lost.Chain}), err
		}
	}
	return b, nil, fmt.Errorf("it exists in the cluster, and cannot be compared. Restore it under another name, with --stream and --as: %w", err)
}
