package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/cespare/xxhash/v2"
)

// A new record depends on old files, in which a bit may have flipped. So each file is read again once per cycle, at a
// time derived from a hash of its name. This needs no state, and its cost does not depend on how often backups run.
//
// A run reads the files that have become due since the last complete run. copyLost then treats a damaged file like a
// missing one, and removeDamaged finishes the repair.

const (
	rereadCycle = 30 * day
	// rereadBytes is the least that a run rereads, even if fewer files are due. So every run checks all of a small
	// backup.
	rereadBytes = 8 << 20
	// requestBytes is the minimum size that a file counts as, to reflect the cost of a request.
	requestBytes = 128 << 10
)

// dueFiles returns the files that a run reads at time now, if the last complete one began at since.
func dueFiles(files []*file, since, now time.Time) []*file {
	const cycle = uint64(rereadCycle)
	dueAfter := func(f *file) time.Duration {
		return time.Duration((xxhash.Sum64String(f.name)%cycle + cycle - uint64(since.UnixNano())%cycle) % cycle)
	}
	slices.SortFunc(files, func(a, b *file) int { return cmp.Compare(dueAfter(a), dueAfter(b)) })
	var bytes int64
	for i, f := range files {
		if bytes >= rereadBytes && dueAfter(f) > now.Sub(since) {
			return files[:i]
		}
		bytes += max(f.size, requestBytes)
	}
	return files
}

// reread reads the files that are due, and records any damage in them. It returns an error if it cannot fetch a file.
func (r *run) reread(ctx context.Context, previous, now time.Time) error {
	var all []*file
	for _, d := range r.folders.byKey {
		all = append(all, d.files...)
	}
	since := previous
	if reported, ok := lastReported(ctx, r.place); ok { // a run that has failed may have left damage unrepaired
		since = reported
	}
	due := dueFiles(all, since, now)
	defer r.folders.ahead.Expect(stored(due))()
	for _, f := range due {
		switch err := f.check(ctx, r.folders.ahead); {
		case errors.Is(err, syscall.EIO):
			f.damage = fmt.Errorf("%s %w: %w", f.name, errDamaged, err)
		case err != nil:
			return fmt.Errorf("the backup is written, but an earlier file cannot be read: %w", err)
		}
		if !f.lost {
			r.pace.wait(ctx, int(f.size))
		}
	}
	return nil
}

// removeDamaged removes the damaged files that other files have replaced, since a restore would not know which to
// prefer. It returns an error for damaged files without a replacement.
func (r *run) removeDamaged(ctx context.Context) error {
	var failed []error
	for key, d := range r.folders.byKey {
		for _, f := range d.files {
			if f.damage == nil {
				continue
			}
			if !r.isReplaced(ctx, key, f) {
				failed = append(failed, f.damage)
			} else if err := r.place.Remove(ctx, f.name); err != nil {
				failed = append(failed, err)
			}
		}
	}
	if failed == nil {
		return nil
	}
	return fmt.Errorf("the backup is written, but a restore that needs one of these files fails:\n%w\n"+
		"Put it back from a copy if you have one. %s", errors.Join(failed...), hintLost)
}

// isReplaced reports whether intact files hold every entry of the damaged file f that a record may need.
func (r *run) isReplaced(ctx context.Context, key streamKey, f *file) bool {
	base := f.before.ID
	if oldest, err := r.history.read(ctx, 0); err == nil {
		if s := oldest.byKey()[key]; s != nil {
			base = max(base, s.Base.ID)
		}
	}
	files, err := r.folders.of(key).cover(ctx, position{ID: base}, f.last)
	return err == nil && !slices.ContainsFunc(files, func(other *file) bool { return other.lost })
}
