package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/cmd/walle/backup/ahead"
	"github.com/walle-log/walle/replication"
)

const streamsPrefix = "streams/"

// folders holds the entry files of a backup, grouped by stream.
type folders struct {
	place place.Place
	ahead *ahead.Place // the prefetcher underneath place
	byKey map[streamKey]*folder
}

// listFolders lists the entry files of a backup. It ignores files with other names.
func listFolders(ctx context.Context, p place.Place) (*folders, error) {
	listed, err := p.List(ctx, streamsPrefix)
	source := &ahead.Place{Place: p}
	all := &folders{place: &fuse{Place: source}, ahead: source, byKey: make(map[streamKey]*folder)}
	for _, l := range listed {
		if key, f, ok := parseFile(l); ok {
			all.of(key).add(f)
		}
	}
	return all, err
}

func (all *folders) of(key streamKey) *folder {
	if all.byKey[key] == nil {
		all.byKey[key] = &folder{place: all.place, ahead: all.ahead}
	}
	return all.byKey[key]
}

// folder holds the entry files of one stream. The files may overlap. After a recovery of the stream, two files may
// even have different entries under the same ids.
//
// The chain checksums tell which files belong together. For example, to restore up to entry 200, cover finds the file
// that has entry 200 with the record's checksum, then the file that ends where that one begins, and so on. Records
// therefore need no lists of files, and a prune or a repair can replace a file without changing them.
type folder struct {
	place place.Place
	ahead *ahead.Place // the prefetcher underneath place; all folders of a source share it
	// files are ordered by their last entries. Among files with the same last entry, the shortest comes first. That
	// file may have been written to repair a damaged one, whose earlier entries the cluster had already trimmed.
	files []*file
}

// add adds a file, or replaces the one with its name.
func (d *folder) add(f *file) {
	i, found := slices.BinarySearchFunc(d.files, f, func(a, b *file) int {
		return cmp.Or(cmp.Compare(a.last.ID, b.last.ID), cmp.Compare(b.before.ID, a.before.ID),
			cmp.Compare(a.name, b.name))
	})
	if found {
		d.files[i] = f
	} else {
		d.files = slices.Insert(d.files, i, f)
	}
}

// relist brings the folder up to date with the place, and keeps what is known of the files that are still there.
func (d *folder) relist(ctx context.Context, key streamKey) error {
	listed, err := d.place.List(ctx, key.folder())
	known := make(map[string]*file, len(d.files))
	for _, f := range d.files {
		known[f.name] = f
	}
	d.files = nil
	for _, l := range listed {
		if _, f, ok := parseFile(l); ok {
			d.add(cmp.Or(known[f.name], f))
		}
	}
	return err
}

// from returns the files whose last entry is id or a later one.
func (d *folder) from(id replication.EntryID) []*file {
	i, _ := slices.BinarySearchFunc(d.files, id, func(f *file, id replication.EntryID) int {
		return cmp.Compare(f.last.ID, id)
	})
	return d.files[i:]
}

// missingError means that no intact file has an entry.
type missingError struct {
	entry  replication.EntryID
	chain  replication.Chain
	damage error // the damage of a file that should have the entry; nil if there is no such file
}

func (e *missingError) Error() string {
	if e.damage != nil {
		return e.damage.Error()
	}
	return fmt.Sprintf("the file with entry %d is missing", e.entry)
}

// cover returns, in order, the files that hold the entries after base up to last. It reads a file only if its name is
// not conclusive. If entries are missing, cover returns a *missingError for the highest of them.
func (d *folder) cover(ctx context.Context, base, last position) (list []*file, err error) {
	for at := last; at.ID > base.ID; {
		f, err := d.holding(ctx, at)
		if err != nil {
			return nil, err
		}
		if f.before.ID > base.ID {
			if err := d.link(ctx, f); err != nil {
				return nil, err
			}
		}
		if f.damage == nil {
			list, at = append(list, f), f.before
		}
	}
	slices.Reverse(list)
	return list, nil
}

// holding returns a file that has the entry at p, and is not known to be damaged.
func (d *folder) holding(ctx context.Context, p position) (*file, error) {
	missing := &missingError{entry: p.ID, chain: p.Chain}
	var standIn *file // a file for abandoned entries; used only if no file has the entry itself
	for _, f := range d.from(p.ID) {
		if f.before.ID >= p.ID {
			continue
		}
		has, err := f.has(ctx, d.place, p)
		if has && f.lost {
			standIn = f
		} else if has || err != nil {
			return f, err
		}
		missing.damage = cmp.Or(missing.damage, f.damage)
	}
	if standIn != nil {
		return standIn, nil
	}
	return nil, missing
}

// link determines f.before.Chain, or finds that f is damaged. File names of format 1 lack that checksum. But a backup
// of format 1 never continued after a recovery, so its files can be linked by their ids alone.
func (d *folder) link(ctx context.Context, f *file) error {
	if f.linked {
		return nil
	}
	for _, g := range d.from(f.before.ID) {
		if g.last.ID > f.before.ID {
			break
		}
		if g.format1 {
			f.before = g.last
			return nil
		}
	}
	return f.check(ctx, d.place)
}

// continues reports whether the files form an unbroken chain from position p to position last.
func (d *folder) continues(ctx context.Context, p, last position) (bool, error) {
	if p.ID >= last.ID {
		return p.same(last), nil
	}
	files, err := d.cover(ctx, p, last)
	if _, missing := errors.AsType[*missingError](err); missing {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if files[0].lost && (p.lacksChain() || files[0].before.lacksChain()) {
		return true, nil
	}
	if files[0].before.ID < p.ID {
		next, err := files[0].entry(ctx, d.place, p.ID+1) // a prune may just have removed the entry at p itself
		return next != nil && p.Chain.Next(next.Sum) == next.Chain, err
	}
	err = d.link(ctx, files[0])
	return files[0].before.same(p), err
}

// find returns the position of entry id on the chain of files that ends at last. It returns zero if that chain is
// broken.
func (d *folder) find(ctx context.Context, id replication.EntryID, last position) (position, error) {
	files, err := d.cover(ctx, position{ID: id - 1}, last)
	if _, missing := errors.AsType[*missingError](err); missing {
		return position{}, nil
	}
	if err != nil {
		return position{}, err
	}
	if f := files[0]; f.lost && f.last.ID == id {
		return f.last, nil
	} else if f.lost {
		return position{ID: id}, nil
	}
	e, err := files[0].entry(ctx, d.place, id)
	if e == nil {
		return position{}, err
	}
	return positionOf(e), nil
}

// read calls the function use for each entry in the range (base, last]. It first verifies each entry's checksum, and
// that the entry follows the previous one. It skips abandoned entries.
func (d *folder) read(ctx context.Context, base, last position, use func(*replication.Entry) error) error {
	return d.readAcross(ctx, base, last, use, func(position) error { return nil })
}

// readAcross is like read, but also calls the function skip with the last entry of each abandoned range.
func (d *folder) readAcross(ctx context.Context, base, last position, use func(*replication.Entry) error, skip func(end position) error) error {
	files, err := d.cover(ctx, base, last)
	if err != nil {
		return err
	}
	defer d.ahead.Expect(stored(files))()
	at := base
	for i, f := range files {
		end := last
		if i+1 < len(files) {
			end = files[i+1].before
		}
		if f.lost {
			at = f.last
			if err := skip(at); err != nil {
				return err
			}
		}
		for e, err := range f.entriesReaching(ctx, d.place, at.ID+1) {
			switch {
			case err != nil:
				return err
			case e.ID <= at.ID:
				continue
			case at.Chain.Next(e.Sum) != e.Chain:
				return fmt.Errorf("%s %w at entry %d: it does not follow the entry before", f.name, errDamaged, e.ID)
			}
			if err := use(e); err != nil {
				return err
			}
			if at = positionOf(e); at.ID == end.ID {
				break
			}
		}
	}
	if !at.same(last) {
		return fmt.Errorf("the files do not end with entry %d of the record", last.ID)
	}
	return nil
}

// cut returns the end of the last complete group that the target includes, among the entries after base up to last. It
// returns base if there is no such group. Ids and times never decrease, so cut can bisect the files.
func (d *folder) cut(ctx context.Context, base, last position, until target) (position, error) {
	if last.At != 0 && until.includes(last) {
		return last, nil
	}
	files, err := d.cover(ctx, base, last)
	end := base
	for err == nil && len(files) > 0 {
		middle, all := len(files)/2, true
		if f := files[middle]; f.lost {
			if all = until.includes(f.last); all {
				end = f.last
			}
		}
		for e, readErr := range files[middle].entriesReaching(ctx, d.place, base.ID+1) {
			if err = readErr; err != nil || e.ID > last.ID || e.ID > base.ID && !until.includes(positionOf(e)) {
				all = false
				break
			}
			if e.GroupEnd && e.ID > end.ID {
				end = positionOf(e)
			}
		}
		// If an abandoned range follows the file, the file's last group may end in that range.
		if last := files[middle].last; all && end.ID < last.ID && d.lostAfter(last) != nil {
			end = d.lostAfter(last).last
		}
		if all {
			files = files[middle+1:]
		} else if end.ID > max(base.ID, files[middle].before.ID) {
			break
		} else {
			files = files[:middle]
		}
	}
	return end, err
}
