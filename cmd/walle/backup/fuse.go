package backup

import (
	"context"
	"errors"
	"io/fs"

	"github.com/walle-log/walle/archive/place"
)

// fuse wraps a place, and fails every request after several failures in a row. A file that cannot be read or written
// normally fails only its stream. But if the store is down, each of thousands of streams would otherwise wait for its
// own retries.
type fuse struct {
	place.Place
	failures int // in a row
	err      error
}

const fuseFailures = 3

func (f *fuse) Put(ctx context.Context, name string, data []byte) error {
	return f.try(func() error { return f.Place.Put(ctx, name, data) })
}

func (f *fuse) Get(ctx context.Context, name string) (data []byte, err error) {
	err = f.try(func() (err error) {
		data, err = f.Place.Get(ctx, name)
		return err
	})
	return data, err
}

func (f *fuse) try(operation func() error) error {
	if f.failures >= fuseFailures {
		return f.err
	}
	if f.err = operation(); f.err == nil || errors.Is(f.err, fs.ErrNotExist) {
		f.failures = 0
		// Errors of a local directory do not count, because they cause no waiting.
	} else if _, local := errors.AsType[*fs.PathError](f.err); !local {
		f.failures++
	}
	return f.err
}
