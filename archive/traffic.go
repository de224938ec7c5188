package archive

import (
	"context"
	"errors"
	"io/fs"
	"sync/atomic"
)

// Traffic counts the use of the archive.
type Traffic struct {
	Gets, Puts, Lists, Removes atomic.Int64 // a listing counts once, however many pages it has
	Failures                   atomic.Int64
	BytesRead, BytesWritten    atomic.Int64
	Entries                    atomic.Int64 // that scans have taken, from the store or the cache
}

type trafficKey struct{}

// WithTraffic makes t count what the reads with the returned context cause, including what they read ahead.
func WithTraffic(ctx context.Context, t *Traffic) context.Context {
	return context.WithValue(ctx, trafficKey{}, t)
}

// count applies add to t, and to the Traffic of ctx.
func (t *Traffic) count(ctx context.Context, err error, add func(*Traffic)) {
	add(t)
	if own, ok := ctx.Value(trafficKey{}).(*Traffic); ok {
		add(own)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, context.Canceled) {
		t.Failures.Add(1)
	}
}

// counted is a store whose requests are counted.
type counted struct {
	Store
	total *Traffic
}

func (c counted) Put(ctx context.Context, name string, data []byte) error {
	err := c.Store.Put(ctx, name, data)
	c.total.count(ctx, err, func(t *Traffic) {
		t.Puts.Add(1)
		t.BytesWritten.Add(int64(len(data)))
	})
	return err
}

func (c counted) Get(ctx context.Context, name string) ([]byte, error) {
	data, err := c.Store.Get(ctx, name)
	c.countGet(ctx, data, err)
	return data, err
}

func (c counted) GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	data, err := c.Store.GetRange(ctx, name, offset, length)
	c.countGet(ctx, data, err)
	return data, err
}

func (c counted) countGet(ctx context.Context, data []byte, err error) {
	c.total.count(ctx, err, func(t *Traffic) {
		t.Gets.Add(1)
		t.BytesRead.Add(int64(len(data)))
	})
}

func (c counted) ListAfter(ctx context.Context, folder, after string) (map[string]int64, error) {
	sizes, err := c.Store.ListAfter(ctx, folder, after)
	c.total.count(ctx, err, func(t *Traffic) { t.Lists.Add(1) })
	return sizes, err
}

func (c counted) Remove(ctx context.Context, name string) error {
	err := c.Store.Remove(ctx, name)
	c.total.count(ctx, err, func(t *Traffic) { t.Removes.Add(1) })
	return err
}
