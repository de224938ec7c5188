// Package ahead fetches the files of a place before they are read. Frequent backups leave many small files, and a
// reader that asked for one after the other would spend its time waiting for the store.
//
// The reader announces the files with Expect, and then reads them as from any place. A wrong announcement only costs time.
//
// To test it: go test ./cmd/walle/backup/ahead
package ahead

import (
	"cmp"
	"context"
	"slices"

	"github.com/walle-log/walle/archive/place"
)

const (
	// filesMax is how many files are fetched at a time. With 20 ms for a request, that is 3,200 a second.
	filesMax = 64
	// bytesMax limits the size of the files that are held, apart from the one that is being read.
	bytesMax = 128 << 20
	// unknownSize is assumed for a file whose size the store has not listed.
	unknownSize = bytesMax / 2
)

// Place is a place that fetches ahead. While it expects files, only one goroutine at a time may use it.
type Place struct {
	place.Place
	expected []place.File // in the order in which they will be read
	fetches  []*fetch     // the fetches for the first files in expected
	// The most concurrent fetches. It starts small and doubles with each read, since a search may end after one file.
	window int
}

// fetch is a request for a file. Its goroutine owns data and err until it closes done.
type fetch struct {
	cancel context.CancelFunc
	done   chan struct{}
	data   []byte
	err    error
}

// Expect announces the files that will be read next. The caller must call done when it reads no more of them.
//
// Calls may be nested. A restore announces the files of all streams, and then those of each stream as it gets there.
// The inner call skips any files that a failed stream left unread. If the outer call did not announce the inner call's
// files, those are fetched first.
func (p *Place) Expect(files []place.File) (done func()) {
	if len(files) == 0 {
		return func() {}
	}
	if i := slices.Index(p.expected, files[0]); i >= 0 {
		p.discard(min(i, len(p.fetches)))
		p.expected = p.expected[i:]
		return func() {}
	}
	outer := p.expected
	p.restart(files)
	return func() { p.restart(outer) }
}

func (p *Place) restart(files []place.File) {
	p.discard(len(p.fetches))
	p.expected, p.window = files, 1
}

// discard ends the first n fetches, and frees their data.
func (p *Place) discard(n int) {
	for _, f := range p.fetches[:n] {
		f.cancel()
		<-f.done
	}
	p.fetches = slices.Delete(p.fetches, 0, n)
}

func (p *Place) isNext(name string) bool { return len(p.expected) > 0 && p.expected[0].Name == name }

// Get reads a file. If that is the next expected one, it also starts to fetch those after it, within ctx.
func (p *Place) Get(ctx context.Context, name string) ([]byte, error) {
	if !p.isNext(name) {
		return p.Place.Get(ctx, name)
	}
	p.fill(ctx)
	f := p.fetches[0]
	<-f.done
	p.discard(1)
	p.expected, p.window = p.expected[1:], min(2*p.window, filesMax)
	return f.data, f.err
}

// GetRange is like Get if the range is a whole file, which is how the objects of an archive are read.
func (p *Place) GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	if !p.isNext(name) || offset != 0 || length != p.expected[0].Size {
		return p.Place.GetRange(ctx, name, offset, length)
	}
	data, err := p.Get(ctx, name)
	return data[:min(int64(len(data)), length)], err
}

// fill starts as many fetches as the limits allow. It always starts the fetch of the next file.
func (p *Place) fill(ctx context.Context) {
	var held int64
	for i, file := range p.expected[:min(p.window, len(p.expected))] {
		if i > 0 {
			held += cmp.Or(file.Size, unknownSize)
		}
		if held > bytesMax {
			return
		}
		if i == len(p.fetches) {
			p.fetches = append(p.fetches, p.start(ctx, file.Name))
		}
	}
}

func (p *Place) start(ctx context.Context, name string) *fetch {
	ctx, cancel := context.WithCancel(ctx)
	f := &fetch{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(f.done)
		f.data, f.err = p.Place.Get(ctx, name)
	}()
	return f
}
