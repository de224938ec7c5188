package ahead

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/archive/place"
)

// distant is a store that answers after a second. A file contains its name.
type distant struct {
	place.Place
	requests atomic.Int64
}

func (d *distant) Get(ctx context.Context, name string) ([]byte, error) {
	d.requests.Add(1)
	select {
	case <-time.After(time.Second):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if name == "missing" {
		return nil, fs.ErrNotExist
	}
	return []byte(name), nil
}

func someFiles(prefix string, n int, size int64) (files []place.File) {
	for i := range n {
		files = append(files, place.File{Name: fmt.Sprint(prefix, i), Size: size})
	}
	return files
}

func read(t *testing.T, p *Place, files []place.File) {
	t.Helper()
	for _, f := range files {
		if data, err := p.Get(t.Context(), f.Name); err != nil || string(data) != f.Name {
			t.Fatalf("%s has %q, %v", f.Name, data, err)
		}
	}
}

// A slow reader must not make the place hold more than its limits, and a short search must not fetch much.
func TestLimits(t *testing.T) {
	for _, test := range []struct{ size, read, held int64 }{
		{10, 1, 0}, {10, 20, filesMax - 1}, {bytesMax / 5, 20, 5}, {2 * bytesMax, 20, 0}, {0, 20, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			store, files := new(distant), someFiles("f", 200, test.size)
			p := &Place{Place: store}
			defer p.Expect(files)()
			read(t, p, files[:test.read])
			time.Sleep(time.Hour)
			if held := store.requests.Load() - test.read; held != test.held {
				t.Errorf("%+v: %d files are held", test, held)
			}
		})
	}
}

// Failed, skipped, repeated and unannounced files must neither mix up the others nor end the fetching.
func TestDetours(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := &Place{Place: new(distant)}, time.Now()
		a, b, c := someFiles("a", 300, 10), someFiles("b", 300, 10), someFiles("c", 300, 10)
		a[100].Name = "missing"
		defer p.Expect(slices.Concat(a, b, c))()
		read(t, p, a[:100])
		if _, err := p.Get(t.Context(), "missing"); !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
		for _, files := range [][]place.File{b, b, c[:200]} {
			done := p.Expect(files)
			read(t, p, c[299:])
			read(t, p, files)
			done()
		}
		if trips := time.Since(began) / time.Second; trips > 35 {
			t.Errorf("900 files took %d round trips", trips)
		}
	})
}
