package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"path"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/replication"
)

// A trim may end inside a file whose other entries stay for years. Once no record needs the trimmed entries, a prune
// replaces the file with its remainder: a new file with only the entries that are still needed. Records name no files,
// so no record changes. If the prune is killed, both files may remain, and the next prune writes the same remainder
// again.

// shortenFiles replaces each file that begins with entries which no record needs. It skips files that will soon be
// removed entirely. Otherwise, under steady retention, every prune would rewrite one file of every stream.
func (r *run) shortenFiles(ctx context.Context, needed map[streamKey]need) (failed error) {
	for key, keep := range needed {
		for _, f := range r.folders.of(key).files {
			if !keep.shortens(f) {
				continue
			}
			// A damaged file is left to removeDamaged.
			if err := r.shorten(ctx, key, f, keep.base); err != nil && f.damage == nil && failed == nil {
				failed = fmt.Errorf("%s keeps its trimmed entries: %w", f.name, err)
			}
		}
	}
	return failed
}

// shorten writes the entries of a file after base, reads them back, and removes the file.
func (r *run) shorten(ctx context.Context, key streamKey, f *file, base replication.EntryID) error {
	var w *entriesWriter
	for e, err := range f.entries(ctx, r.place) {
		switch {
		case err != nil:
		case e.ID == base:
			w, err = newEntriesWriter(r.zip, positionOf(e))
		case w != nil:
			err = w.add(e)
		}
		if err != nil {
			return err
		}
	}
	if w == nil { // another prune has replaced it
		return nil
	}
	data, err := w.finish()
	if err != nil {
		return err
	}
	remainder := newFile(key, w.before, w.last, len(data))
	if err := r.place.Put(ctx, remainder.name, data); err != nil {
		return err
	}
	if err := remainder.check(ctx, r.place); err != nil {
		return err
	}
	if remainder.damage != nil {
		return errors.Join(remainder.damage, r.place.Remove(ctx, remainder.name))
	}
	r.summary.files++
	return r.place.Remove(ctx, f.name)
}

// remainder returns the file with which a prune has replaced f since f was listed. It returns fs.ErrNotExist if there
// is no such file.
func (f *file) remainder(ctx context.Context, p place.Place) (*file, error) {
	listed, err := p.List(ctx, path.Dir(f.name)+"/")
	for _, l := range listed {
		if _, other, ok := parseFile(l); ok && !other.lost && other.last.same(f.last) && other.before.ID > f.before.ID {
			return other, nil
		}
	}
	return nil, cmp.Or(err, fs.ErrNotExist)
}

// entriesReaching is like entries, for a caller that needs every entry from first on. It fails if the file was
// replaced by a remainder that begins after first.
func (f *file) entriesReaching(ctx context.Context, p place.Place, first replication.EntryID) iter.Seq2[*replication.Entry, error] {
	return func(yield func(*replication.Entry, error) bool) {
		next := max(first, f.before.ID+1)
		for e, err := range f.entries(ctx, p) {
			if err == nil && e.ID > next {
				err = fmt.Errorf("the trimmed entry %d was removed from %s meanwhile, perhaps by --prune", next, f.name)
			}
			if !yield(e, err) || err != nil {
				return
			}
			next = e.ID + 1
		}
	}
}
