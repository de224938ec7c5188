package store

import (
	"bytes"
	"context"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/engine/store/format"
)

// packCopier writes packs to the memtable again, unchanged, so that their old blob files can be deleted.
//
// Appends must not wait for the copier's reads, so it holds Store.writing only to write a few packs. A trim, a
// truncation or a drop may come between the read and the write, and the copy would then bring deleted entries back.
// So a pack is written only if its key still refers to the file from which it was read. A newer value is never in the
// same file.
type packCopier struct {
	store     *Store
	read      []readPack // not written yet
	readBytes uint64     // of their values
	unflushed uint64     // bytes written since the last flush

	// The field deleted holds the keys that some table lists in its property tableDeletions. Only these keys are
	// written with setAgain, which keeps them listed. Using setAgain for all keys would make the tables list all of
	// them for ever.
	deleted map[packKey]bool
}

type readPack struct {
	key, value []byte
	file       blobID
}

// The limits of one write.
const (
	maxCopiedPacks = 64
	maxCopiedBytes = 64 << 10
)

// copy copies the packs in span whose values are in the given files, and flushes them.
func (c *packCopier) copy(ctx context.Context, span pebble.KeyRange, files map[blobID]bool) (err error) {
	if c.deleted, err = c.store.files.deletionsIn(span); err != nil {
		return err
	}
	it, err := c.store.db.NewIter(&pebble.IterOptions{LowerBound: span.Start, UpperBound: span.End})
	if err != nil {
		return err
	}
	for valid := it.First(); valid && err == nil; valid = it.Next() {
		if err = ctx.Err(); err == nil && files[blobOf(it)] {
			err = c.add(it)
		}
	}
	if err := errors.Join(err, it.Close()); err != nil {
		return err
	}
	if err := c.write(); err != nil {
		return err
	}
	return c.store.flush()
}

// add reads the pack at an iterator's key. It flushes before the copies fill a memtable, because appends would have to
// wait if the memtables were full.
func (c *packCopier) add(it *pebble.Iterator) error {
	file := blobOf(it)
	value, err := c.store.files.valueOf(it)
	if err != nil {
		return err
	}
	c.read = append(c.read, readPack{bytes.Clone(it.Key()), bytes.Clone(value), file})
	c.readBytes += uint64(len(value))
	if len(c.read) < maxCopiedPacks && c.readBytes < maxCopiedBytes {
		return nil
	}
	if err := c.write(); err != nil {
		return err
	}
	if c.unflushed < min(c.store.config.FileBytes, c.store.config.MemTableBytes/2) {
		return nil
	}
	c.unflushed = 0
	return c.store.flush()
}

// write writes the packs that were read, except those that have changed since.
func (c *packCopier) write() error {
	if len(c.read) == 0 {
		return nil
	}
	s := c.store
	s.writing.Lock()
	defer s.writing.Unlock()
	now, err := s.db.NewIter(&pebble.IterOptions{LowerBound: c.read[0].key, UpperBound: keyAfter(c.read[len(c.read)-1].key)})
	if err != nil {
		return err
	}
	b := s.db.NewBatch()
	for _, p := range c.read {
		unchanged := now.SeekGE(p.key) && bytes.Equal(now.Key(), p.key) && blobOf(now) == p.file
		stream, last := format.SplitEntryKey(p.key)
		if unchanged && c.deleted[packKey{stream, last}] {
			err = errors.Join(err, setAgain(b, p.key, p.value))
		} else if unchanged {
			err = errors.Join(err, b.Set(p.key, p.value, nil))
		}
	}
	if err := errors.Join(err, now.Close()); err != nil {
		return errors.Join(err, b.Close())
	}
	c.unflushed += c.readBytes
	c.read, c.readBytes = c.read[:0], 0
	return s.commit(b)
}

// blobOf returns the blob file with the value at an iterator's key; 0 if the value is in a table or memtable.
func blobOf(it *pebble.Iterator) blobID {
	if v := it.LazyValue(); v.Fetcher != nil {
		return blobID(v.Fetcher.BlobFileID)
	}
	return 0
}
