package store

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// uncachedReader reads the packs of a scan without putting them into the block cache. In the cache, each block would
// evict a block that other readers need, and would use memory that is cold in the processor's caches. The
// uncachedReader instead frees and allocates the same few buffers again and again.
//
// It never reports an error: if it cannot return a value, the scan reads that value through its iterator.
type uncachedReader struct{ blobs *blobReader }

// newUncachedReader must be called before the scan's iterator is opened. Pebble rewrites blob files without their
// deleted values, so a list of files (layout) that is newer than the iterator could lack a value that the iterator
// still sees. An older list can only lack whole files, and the scan then reads through its iterator.
func (f *files) newUncachedReader() uncachedReader {
	l, err := f.layoutOf(noKeys)
	if err != nil {
		return uncachedReader{}
	}
	return uncachedReader{f.newBlobReaderWith(l, vfs.SequentialReadsOption)}
}

// read returns a value, which is valid until the next read. It leaves small values to the cache, because a small
// value shares its block with other streams, and a backup would read that block again for each of them.
func (r *uncachedReader) read(v pebble.LazyValue) (value []byte, ok bool) {
	if r.blobs == nil || v.Fetcher == nil || v.Len() < blockBytes/4 {
		return nil, false
	}
	value, lost, err := r.blobs.read(v)
	if lost || err != nil {
		r.close()
		return nil, false
	}
	return value, true
}

func (r *uncachedReader) close() {
	if r.blobs != nil {
		r.blobs.close()
		r.blobs.layout.close()
		r.blobs = nil
	}
}
