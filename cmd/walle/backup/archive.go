package backup

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/cmd/walle/backup/ahead"
	"github.com/walle-log/walle/replication"
)

// inventory is a cluster's archive as the source of a restore. It lists the archived streams in the order of their
// ids. Unlike a backup it has no history, only the newest record of each stream.
type inventory []*archived

// archived is a stream in an archive.
type archived struct {
	archive.Holding
	ahead   *ahead.Place // prefetches from the store of Folder
	objects object.Manifest
	last    position // the last entry, which may be beyond the record's last entry
}

func newArchived(h archive.Holding, store *ahead.Place) *archived {
	a := &archived{Holding: h, ahead: store, objects: h.Manifest()}
	a.last = a.recorded()
	if n := len(a.objects); n > 0 && a.objects[n-1].Last > a.last.ID {
		a.last = endOf(a.objects[n-1])
	}
	a.objects = slices.DeleteFunc(a.objects, func(n object.Name) bool { return a.lost().Has(n.Last) })
	return a
}

func (a *archived) lost() state.LostRanges { return a.Record.Stream.Abandoned }

// holes lists the entries of a span that no object contains, except for the entries that were abandoned.
func (a *archived) holes(s object.Span) []object.Span { return archive.Holes(a.objects, s, a.lost()) }

func endOf(n object.Name) position { return position{n.Last, n.Chain, n.Until} }

// recorded returns the last entry that the record includes.
func (a *archived) recorded() position {
	last := a.Record.Last
	return position{last.ID, last.Chain, last.AppendedAt}
}

// kept returns the entries that were not trimmed.
func (a *archived) kept() object.Span {
	return object.Span{First: min(max(a.Record.First, 1), a.last.ID+1), Last: a.last.ID}
}

func (a *archived) id() string { return fmt.Sprintf("%d", a.Folder.Stream) }

func (a *archived) name() string {
	if a.Damage != nil {
		return "stream_" + a.id()
	}
	return a.Record.Stream.Name
}

// is reports whether wanted, a value of --stream, equals the stream's name or id.
func (a *archived) is(wanted string) bool { return wanted == a.name() || wanted == a.id() }

func (all inventory) where(keep func(*archived) bool) inventory {
	return slices.DeleteFunc(slices.Clone(all), func(a *archived) bool { return !keep(a) })
}

// chosen returns the streams whose names or ids are in wanted. It returns all streams if wanted is nil.
func (all inventory) chosen(wanted []string) (inventory, error) {
	for _, w := range wanted {
		if !slices.ContainsFunc(all, func(a *archived) bool { return a.is(w) }) {
			return nil, errors.Join(fmt.Errorf("the archive has no stream %q. walle restore --list shows its streams", w), all.damage())
		}
	}
	return all.where(func(a *archived) bool { return wanted == nil || slices.ContainsFunc(wanted, a.is) }), nil
}

// damage returns an error that lists the unreadable records. The names of those streams are unknown, so any name might
// be one of theirs.
func (all inventory) damage() (err error) {
	for _, a := range all {
		if a.Damage != nil {
			err = errors.Join(err, fmt.Errorf("the name of stream %s is not known: %w", a.id(), a.Damage))
		}
	}
	return err
}

// find returns the stream that a value of --stream refers to. A name refers to a dropped stream only if no other
// stream can have that name.
func (all inventory) find(wanted string) (*archived, error) {
	found, err := all.chosen([]string{wanted})
	if err != nil {
		return nil, err
	}
	if present := found.where(func(a *archived) bool { return !a.Dropped }); len(present) == 1 {
		return present[0], nil
	}
	if len(found) == 1 && (wanted == found[0].id() || all.damage() == nil) {
		return found[0], nil
	}
	var ids []string
	for _, a := range found {
		ids = append(ids, a.id())
	}
	return nil, errors.Join(fmt.Errorf("the name %q may mean several streams. Give --stream an id instead: %s",
		wanted, strings.Join(ids, " or ")), all.damage())
}

// folder presents some objects as the files of a backup.
func (a *archived) folder(objects object.Manifest) *folder {
	d := &folder{ahead: a.ahead}
	for i, n := range objects {
		f := &file{name: n.String(), before: position{ID: n.First - 1}, last: endOf(n), object: &objectFile{a.Folder, n, a.Record.First}}
		if i > 0 && objects[i-1].Last == f.before.ID {
			f.before, f.linked = endOf(objects[i-1]), true
		}
		if a.lost().Has(f.before.ID) {
			f.before.Chain, f.linked = n.Base, true
		}
		d.files = append(d.files, f)
	}
	for _, r := range a.lost() {
		before := position{ID: r.First - 1}
		if i, ok := objects.Find(before.ID); ok {
			before = endOf(objects[i])
		}
		d.add(newLostFile(streamKey{}, before, position{r.Last, r.Chain, r.Until}))
	}
	return d
}

// objectFile is the object that a file stands for.
type objectFile struct {
	folder archive.Folder
	name   object.Name
	kept   replication.EntryID // the first entry of the stream that is not trimmed
}

// objectEntries is file.entries for an object. An entry is valid until the next one.
func (f *file) objectEntries(ctx context.Context) iter.Seq2[*replication.Entry, error] {
	return func(yield func(*replication.Entry, error) bool) {
		var before replication.Position
		if f.linked {
			before = replication.Position{ID: f.before.ID, Chain: f.before.Chain}
		}
		use := func(entries []replication.Entry) bool {
			for i := range entries {
				if !yield(&entries[i], nil) {
					return false
				}
			}
			return true
		}
		o := f.object
		err := o.folder.OrRemainder(ctx, o.name, o.kept, func(n object.Name) error { return o.folder.Scan(ctx, n, before, use) })
		if errors.As(err, new(*archive.DamageError)) {
			f.damage = err
		}
		if err != nil {
			yield(nil, err)
		}
	}
}

// before returns the position of entry id-1. Object n must contain entry id.
func (a *archived) before(ctx context.Context, n object.Name, id replication.EntryID) (at position, err error) {
	if id == n.First {
		x, err := a.Folder.Index(ctx, n)
		if err != nil {
			return at, err
		}
		return position{x.Before.ID, x.Before.Chain, x.Before.AppendedAt}, nil
	}
	err = a.Folder.Scan(ctx, n, replication.Position{}, func(entries []replication.Entry) bool {
		at = positionOf(&entries[min(int(id-1-entries[0].ID), len(entries)-1)])
		return at.ID < id-1
	})
	return at, err
}
