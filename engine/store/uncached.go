package store

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// uncachedReader reads the packs of a scan without putting them into the block cache. There, each block would displace
// one that others need, and would take memory that no processor has touched lately. Here the same few buffers are
// freed and allocated again.
//
// It is a shortcut that knows no errors: the scan's iterator reads whatever it does not return.
type uncachedReader struct{ blobs *blobReader }

// newUncachedReader must be called before the scan's iterator is opened. Pebble rewrites blob files without their
// deleted values, so a later layout could lack a value that the iterator still sees. An earlier one can only lack whole files.
func (f *files) newUncachedReader() uncachedReader {
	l, err := f.layoutOf(noKeys)
	if err != nil {
		return uncachedReader{}
	}
	return uncachedReader{f.newBlobReaderWith(l, vfs.SequentialReadsOption)}
}

// read returns a value, which is valid until the next read. It leaves small values to the cache, since they share their
// block with those of other streams, for each of which a backup would read it again.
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
