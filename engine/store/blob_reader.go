package store

import (
	"context"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// blobReader reads values directly from the blob files of a layout, bypassing the database and its cache.
type blobReader struct {
	files   *files
	layout  *layout
	fetcher blob.ValueFetcher
	lost    map[blobBlock]bool // damaged blocks, which are too slow to read twice: see blockEnds
}

type blobBlock struct {
	file  blobID
	block blob.BlockID
}

// newBlobReader returns a reader without read-ahead: it reads only the blocks that hold the requested values.
func (f *files) newBlobReader(l *layout) *blobReader {
	return f.newBlobReaderWith(l, vfs.RandomReadsOption)
}

func (f *files) newBlobReaderWith(l *layout, access vfs.OpenOption) *blobReader {
	r := &blobReader{files: f, layout: l, lost: make(map[blobBlock]bool)}
	r.fetcher.Init(l.mapping, newBlobOpener(f, access, pebble.BlobFileInfo{}.DiskFileNum), block.NoReadEnv)
	return r
}

// read returns a value, which is valid until the next read. If the value is in a damaged block, read returns the
// placeholder lostValue, and lost is true.
func (r *blobReader) read(v pebble.LazyValue) (value []byte, lost bool, err error) {
	if v.Fetcher == nil {
		return v.ValueOrHandle, false, nil
	}
	at := blobBlock{blobID(v.Fetcher.BlobFileID), blob.DecodeHandleSuffix(v.ValueOrHandle).BlockID}
	if r.lost[at] {
		return lostValue, true, nil
	}
	value, _, err = r.fetcher.FetchHandle(context.Background(), v.ValueOrHandle, v.Fetcher.BlobFileID, v.Fetcher.Attribute.ValueLen, nil)
	if !pebble.IsCorruptionError(err) {
		return value, false, err
	}
	r.lost[at] = true
	file, _ := r.layout.blobs(at.file) // the fetcher has found it
	r.files.reportBlob(at.file, file.path, err)
	return lostValue, true, nil
}

func (r *blobReader) close() { r.fetcher.Close() } // the files were only read

// blobOpener is a blob.ReaderProvider. N is the type of file numbers, which Pebble does not export.
type blobOpener[N fmt.Stringer] struct {
	files  *files
	access vfs.OpenOption
}

func newBlobOpener[N fmt.Stringer](f *files, access vfs.OpenOption, _ N) blobOpener[N] {
	return blobOpener[N]{f, access}
}

func (o blobOpener[N]) GetValueReader(_ context.Context, number N) (blob.ValueReader, func(), error) {
	file, err := o.files.openBlob(o.files.blobPath(number), o.access)
	if err != nil {
		return nil, nil, err
	}
	return file, func() { file.Close() }, nil
}

func (f *files) openBlob(path string, access vfs.OpenOption) (*blob.FileReader, error) {
	content, err := f.openReadable(path, access)
	if err != nil {
		return nil, err
	}
	reader, err := blob.NewFileReader(context.Background(), content, blob.FileReaderOptions{})
	if err != nil {
		return nil, errors.Join(err, content.Close())
	}
	return reader, nil
}

// readWholeBlob returns an error unless every block of a blob file can be read.
func (f *files) readWholeBlob(path string) error {
	file, err := f.openBlob(path, vfs.RandomReadsOption)
	if err != nil {
		return err
	}
	defer file.Close()
	index, err := file.ReadIndexBlock(context.Background(), block.NoReadEnv, nil)
	if err != nil {
		return err
	}
	defer index.Release()
	// The index has a header of 4 bytes. Its second column has the offset of each block, and the end of the last.
	var columns colblk.BlockDecoder
	columns.Init(index.BlockData(), 4)
	offsets := colblk.DecodeColumn(&columns, 1, columns.Rows()+1, colblk.DataTypeUint, colblk.DecodeUnsafeUints)
	for i := range columns.Rows() {
		at := block.Handle{Offset: offsets.At(i), Length: offsets.At(i+1) - offsets.At(i) - block.TrailerLen}
		values, err := file.ReadValueBlock(context.Background(), block.NoReadEnv, nil, at)
		if err != nil {
			return err
		}
		values.Release()
	}
	return nil
}
