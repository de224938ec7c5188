package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"regexp"
	"strconv"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/replication"
)

// file describes a file of entries. The fields come from the file's name, and from reading the file.
type file struct {
	name         string
	size         int64    // in bytes; 0 if it is not known
	before, last position // the entry before the file's first entry, and the file's last entry
	format1      bool
	lost         bool     // the file stands in for abandoned entries, and contains none
	linked       bool     // before.Chain is known for certain
	suspect      bool     // the file's size differs from the size in its name, and it has not been read yet
	damage       error    // the damage found when the file was read
	within       position // the last entry that was looked up in it
	verified     bool     // a verify has read it

	object *objectFile // nil unless the source is an archive
}

// newFile describes a file that is about to be written.
func newFile(key streamKey, before, last position, size int) *file {
	name := fmt.Sprintf("%s%019d-%019d-%016x-%016x-%d.zst", key.folder(),
		uint64(before.ID+1), uint64(last.ID), uint64(last.Chain), uint64(before.Chain), size)
	return &file{name: name, size: int64(size), before: before, last: last, linked: true}
}

// fileName matches the names of both formats. Those of format 1 end after the first chain.
var fileName = regexp.MustCompile(
	`^streams/(\d+)-([0-9a-f]+)/(\d{19})-(\d{19})-([0-9a-f]{16})(?:-([0-9a-f]{16})-(\d+))?(\.zst|\.lost)$`)

func parseFile(listed place.File) (streamKey, *file, bool) {
	m := fileName.FindStringSubmatch(listed.Name)
	if m == nil {
		return streamKey{}, nil, false
	}
	number := func(i, base int) uint64 {
		n, _ := strconv.ParseUint(m[i], base, 64) // 0 for a part that format 1 lacks
		return n
	}
	f := &file{
		name:    listed.Name,
		size:    cmp.Or(listed.Size, int64(number(7, 10))),
		before:  position{ID: replication.EntryID(number(3, 10)) - 1, Chain: replication.Chain(number(6, 16))},
		last:    position{ID: replication.EntryID(number(4, 10)), Chain: replication.Chain(number(5, 16))},
		format1: m[6] == "",
		linked:  m[6] != "",
	}
	f.suspect = listed.Size == 0 || !f.format1 && uint64(listed.Size) != number(7, 10)
	if m[8] == lostSuffix {
		f.lost, f.suspect, f.last.At = true, false, int64(number(7, 10))
	}
	return streamKey{replication.StreamID(number(1, 10)), int64(number(2, 16))}, f, f.before.ID < f.last.ID
}

// stored returns the names and sizes in the store that reading these files will fetch.
func stored(files []*file) (list []place.File) {
	for _, f := range files {
		if o := f.object; o != nil {
			list = append(list, place.File{Name: o.folder.Path(o.name), Size: o.name.Size})
		} else if !f.lost {
			list = append(list, place.File{Name: f.name, Size: f.size})
		}
	}
	return list
}

// entries yields the entries of the file. If a prune has just replaced the file by a shorter one (see shorten.go), it
// yields the entries of that one. If the file is damaged, the error is errDamaged, and is also stored in f.damage.
func (f *file) entries(ctx context.Context, p place.Place) iter.Seq2[*replication.Entry, error] {
	if f.object != nil {
		return f.objectEntries(ctx)
	}
	return func(yield func(*replication.Entry, error) bool) {
		if f.lost {
			return
		}
		source := f
		data, err := p.Get(ctx, f.name)
		if errors.Is(err, fs.ErrNotExist) {
			if source, err = f.remainder(ctx, p); err == nil {
				data, err = p.Get(ctx, source.name)
			}
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			yield(nil, err)
			return
		}
		next := f.before.ID + 1
		if err != nil {
			err = errors.New("it was removed meanwhile, perhaps by --prune")
		} else {
			err = source.decode(data, func(e *replication.Entry) bool {
				next = e.ID + 1
				return yield(e, nil)
			})
		}
		if err != nil {
			f.damage = fmt.Errorf("%s %w at entry %d: %w", f.name, errDamaged, min(next, f.last.ID), err)
			yield(nil, f.damage)
		}
	}
}

// decode calls the function use for each entry in data, until use returns false. It also checks the entries against
// the file's name.
func (f *file) decode(data []byte, use func(*replication.Entry) bool) error {
	in, err := openEntries(data)
	if err != nil {
		return err
	}
	defer in.close()
	if in.last.ID != f.before.ID || f.linked && !in.last.same(f.before) {
		return errors.New("it does not begin as its name says")
	}
	f.before, f.linked = in.last, true
	for {
		e, err := in.next()
		switch {
		case err == io.EOF && in.last.same(f.last):
			f.suspect = false
			return nil
		case err == io.EOF || err == nil && e.ID > f.last.ID:
			return errors.New("it does not end as its name says")
		case err != nil || !use(e):
			return err
		}
	}
}

// check reads the whole file. It reports damage in f.damage, and not as an error.
func (f *file) check(ctx context.Context, p place.Place) error {
	for _, err := range f.entries(ctx, p) {
		if err != nil && f.damage == nil {
			return err
		}
	}
	return nil
}

// intact reports whether the file has no known damage. If the file is suspect, intact reads it first.
func (f *file) intact(ctx context.Context, p place.Place) (bool, error) {
	if f.suspect && f.damage == nil {
		if err := f.check(ctx, p); err != nil {
			return false, err
		}
	}
	return f.damage == nil, nil
}

// has reports whether the file is intact and has the entry at a position.
func (f *file) has(ctx context.Context, p place.Place, at position) (bool, error) {
	if ok, err := f.intact(ctx, p); !ok || at.ID == f.last.ID {
		return ok && at.same(f.last), err
	}
	if f.within.ID != at.ID {
		e, err := f.entry(ctx, p, at.ID)
		if e == nil {
			return false, err
		}
		f.within = positionOf(e)
	}
	return f.within.same(at), nil
}

// entry returns an entry without its data. It returns nil if the file lacks the entry, or is damaged before it.
func (f *file) entry(ctx context.Context, p place.Place, id replication.EntryID) (*replication.Entry, error) {
	for e, err := range f.entries(ctx, p) {
		if err != nil && f.damage == nil {
			return nil, err
		}
		if err == nil && e.ID == id {
			found := *e
			found.Data = nil
			return &found, nil
		}
	}
	return nil, nil
}
