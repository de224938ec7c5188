package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"maps"
	"math"
	"slices"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/replication"
)

// Folder is the objects and records of one stream.
type Folder struct {
	Root
	Stream replication.StreamID
}

// DamageError says that archived entries are missing from the store, or damaged there.
type DamageError struct {
	object.Span
	Address string // the address of the object, or of its folder if the object is not listed
	Problem string
}

func (e *DamageError) Error() string { return fmt.Sprintf("%s (%s)", e.public(), e.Address) }

func (e *DamageError) public() string {
	return fmt.Sprintf("the object with entries %d to %d is unusable: %s", e.First, e.Last, e.Problem)
}

const problemMissing = "it is missing"

// Missing returns the error for entries that no object has.
func (f Folder) Missing(hole object.Span) *DamageError {
	return &DamageError{hole, f.Address(f.entries()), problemMissing}
}

// Foreign returns the error for an intact object whose entries contradict those of a replica.
func (f Folder) Foreign(n object.Name) *DamageError {
	return f.damaged(n, "it is from another history of the stream")
}

func (f Folder) damaged(n object.Name, problem string) *DamageError {
	return &DamageError{object.Span{First: n.First, Last: n.Last}, f.Address(f.Path(n)), problem}
}

func (f Folder) entries() string { return fmt.Sprintf("%s/entries/%d/", f.Cluster, f.Stream) }

// Path returns the name of an object in the store.
func (f Folder) Path(n object.Name) string { return f.entries() + n.String() }

// Listing is what a store shows of a folder.
type Listing struct {
	Names []object.Name // in order
	// Suspect lists the objects whose size differs from the size in their name.
	Suspect []object.Name
}

// List lists the objects that begin at or after an entry. It ignores other files.
func (f Folder) List(ctx context.Context, from replication.EntryID) (Listing, error) {
	return f.ListWithin(ctx, object.Span{First: from, Last: math.MaxInt64})
}

// ListWithin lists the objects whose first entry lies in s.
func (f Folder) ListWithin(ctx context.Context, s object.Span) (all Listing, _ error) {
	for batch, err := range f.Batches(ctx, s, BatchObjects) {
		if err != nil {
			return Listing{}, err
		}
		all.add(batch)
	}
	return all, nil
}

func (l *Listing) add(later Listing) {
	l.Names, l.Suspect = append(l.Names, later.Names...), append(l.Suspect, later.Suspect...)
}

// BatchObjects is how many objects are listed at a time. That takes about 10 MB.
const (
	BatchObjects = batchPages * object.PageObjects
	batchPages   = 20
)

// Batches is like ListWithin, but yields about size objects at a time. It stops after an error.
func (f Folder) Batches(ctx context.Context, s object.Span, size int) iter.Seq2[Listing, error] {
	return func(yield func(Listing, error) bool) {
		for after := object.Prefix(s.First); ; {
			sizes, err := f.Store.ListBetween(ctx, f.entries(), after, object.Prefix(min(s.Last, math.MaxInt64)+1), size)
			l := Listing{Names: make([]object.Name, 0, len(sizes))}
			for _, text := range slices.Sorted(maps.Keys(sizes)) {
				after = text
				n, ok := object.ParseName(text)
				if ok {
					l.Names = append(l.Names, n)
				}
				if ok && sizes[text] != n.Size {
					l.Suspect = append(l.Suspect, n)
				}
			}
			if !yield(l, err) || err != nil || len(sizes) < size {
				return
			}
		}
	}
}

// Put writes an object.
func (f Folder) Put(ctx context.Context, n object.Name, data []byte) error {
	return f.Store.Put(ctx, f.Path(n), data)
}

// Remove deletes an object. Only control/archiver calls it (A3).
func (f Folder) Remove(ctx context.Context, n object.Name) error {
	return f.Store.Remove(ctx, f.Path(n))
}

// OrRemainder calls read for object n, whose entries from first on are needed. A sweep may have deleted n since it
// was listed, and replaced it by a remainder without the trimmed entries (A3). In that case OrRemainder calls read
// again for the remainder.
func (f Folder) OrRemainder(ctx context.Context, n object.Name, first replication.EntryID, read func(object.Name) error) error {
	failed := read(n)
	if damage, ok := errors.AsType[*DamageError](failed); !ok || damage.Problem != problemMissing || n.First >= first {
		return failed
	}
	listed, err := f.ListWithin(ctx, object.Span{First: n.First + 1, Last: min(first, n.Last)})
	if i := slices.IndexFunc(listed.Names, n.EndsLike); i >= 0 {
		return read(listed.Names[i])
	}
	return cmp.Or(err, failed)
}

// Get reads a whole object, and checks all of it.
func (f Folder) Get(ctx context.Context, n object.Name) ([]byte, error) {
	data, err := f.getRange(ctx, n, object.Range{Length: n.Size})
	if err != nil {
		return nil, err
	}
	if _, err := object.Decode(n, data, func([]replication.Entry) error { return nil }); err != nil {
		return nil, f.damaged(n, err.Error())
	}
	return data, nil
}

// ReadBack returns an error unless the archive has an object, and all of it is intact.
func (f Folder) ReadBack(ctx context.Context, n object.Name) error {
	return f.whileMounted(ctx, func() error {
		_, err := f.Get(ctx, n)
		return err
	})
}

func (f Folder) getRange(ctx context.Context, n object.Name, r object.Range) ([]byte, error) {
	data, err := f.Store.GetRange(ctx, f.Path(n), r.Offset, r.Length)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, f.damaged(n, problemMissing)
	}
	return data, err
}

// Index reads the index of an object.
func (f Folder) Index(ctx context.Context, n object.Name) (*object.Index, error) {
	data, err := f.getRange(ctx, n, n.Index())
	if err != nil {
		return nil, err
	}
	x, err := object.ReadIndex(n, data)
	if err != nil {
		return nil, f.damaged(n, err.Error())
	}
	if x.Stream != f.Stream {
		return nil, f.damaged(n, "it belongs to another stream")
	}
	return x, nil
}

func (f Folder) frame(ctx context.Context, n object.Name, x *object.Index, frame int) ([]replication.Entry, error) {
	data, err := f.getRange(ctx, n, x.Frames[frame].Range)
	if err != nil {
		return nil, err
	}
	entries, err := x.Entries(frame, data, nil)
	if err != nil {
		return nil, f.damaged(n, err.Error())
	}
	return entries, nil
}
