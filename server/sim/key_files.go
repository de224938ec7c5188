package sim

import (
	"bytes"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

// keyFiles is the segment.Dir of one process, in memory.
type keyFiles struct {
	mu      sync.Mutex // guards the rest
	files   map[string][]byte
	removed map[string][]byte
}

// next returns the files that the next process finds. f is nil before the first process. The index hardly ever syncs,
// so files may be missing or empty, and removed files may reappear.
func (f *keyFiles) next(r *rand.Rand) *keyFiles {
	next := &keyFiles{files: map[string][]byte{}, removed: map[string][]byte{}}
	if f == nil {
		return next
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.Copy(next.files, f.files)
	for _, name := range slices.Sorted(maps.Keys(f.files)) {
		switch r.IntN(8) {
		case 0:
			delete(next.files, name)
		case 1:
			next.files[name] = nil
		}
	}
	for _, name := range slices.Sorted(maps.Keys(f.removed)) {
		if r.IntN(4) == 0 {
			next.files[name] = f.removed[name]
		}
	}
	return next
}

// damage changes the first record of some file.
func (f *keyFiles) damage(r *rand.Rand) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.files) == 0 {
		return
	}
	name := slices.Sorted(maps.Keys(f.files))[r.IntN(len(f.files))]
	if data := slices.Clone(f.files[name]); len(data) > 0 {
		data[r.IntN(8)]++
		f.files[name] = data
	}
}

type indexOfStream struct {
	stream replication.StreamID
	index  segment.Fingerprint
}

// indexes returns the indexes that have files.
func (f *keyFiles) indexes() map[indexOfStream]bool {
	names, _ := f.List()
	found := make(map[indexOfStream]bool)
	for _, name := range names {
		s, _ := segment.Parse(name)
		found[indexOfStream{s.Stream, s.Index}] = true
	}
	return found
}

func (f *keyFiles) List() ([]string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Sorted(maps.Keys(f.files)), nil
}

func (f *keyFiles) Open(name string) (segment.File, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	data, ok := f.files[name]
	if !ok {
		return nil, fs.ErrNotExist
	}
	return keyFile{bytes.NewReader(data)}, nil
}

type keyFile struct{ *bytes.Reader }

func (keyFile) Close() error { return nil }

func (f *keyFiles) Write(name string, _ bool, fill func(io.Writer) error) error {
	var data bytes.Buffer
	if err := fill(&data); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.files[name] = data.Bytes()
	return nil
}

func (f *keyFiles) Remove(name string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.removed[name] = f.files[name]
	delete(f.files, name)
	return nil
}

func (f *keyFiles) Sync() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(f.removed)
	return nil
}
