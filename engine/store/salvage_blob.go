package store

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"
)

// replaceBlob writes the packs of a damaged blob file again, with a lostValue for each pack that cannot be read. All
// keys are still there, so no log gets shorter. Pebble deletes the file once compactions have dropped the old keys.
func (v *salvager) replaceBlob(damaged *damagedFile) (replaced bool, err error) {
	s := v.store
	l, err := s.files.layoutOf(allEntries)
	if err != nil {
		return false, err
	}
	defer l.close()
	file, ok := l.blobs(damaged.blob)
	if !ok || file.path != damaged.path {
		return false, nil
	}
	if err := s.dir.Keep(file.path); err != nil {
		return false, err
	}
	if err := v.checkRoomFor(2 * file.size); err != nil {
		return false, err
	}
	span := l.spanOf(func(id blobID) bool { return id == damaged.blob })
	b := s.db.NewBatch()
	if err := v.copyPacks(b, l, span, damaged.blob); err != nil {
		return false, errors.Join(err, b.Close())
	}
	if replaced = !b.Empty(); replaced {
		err = errors.Join(s.commit(b), s.flush())
	} else {
		err = b.Close()
	}
	s.compactor.add(span)
	return replaced, err
}

// copyPacks adds to b the packs in a span whose current value is in a blob file.
func (v *salvager) copyPacks(b *pebble.Batch, l *layout, span pebble.KeyRange, file blobID) error {
	it, err := v.store.db.NewIter(&pebble.IterOptions{LowerBound: span.Start, UpperBound: span.End})
	if err != nil {
		return err
	}
	blobs := v.store.files.newBlobReader(l)
	defer blobs.close()
	for valid := it.First(); valid && err == nil; valid = it.Next() {
		if blobOf(it) == file {
			var value []byte
			if value, _, err = blobs.read(it.LazyValue()); err == nil {
				err = setAgain(b, it.Key(), value)
			}
		}
	}
	return errors.Join(err, it.Close())
}
