package archive

import (
	"context"
	"errors"
	"io/fs"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/archive/request"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/progress"
)

// Traffic counts the use of the archive.
type Traffic struct {
	Gets, Puts, Lists, Removes atomic.Int64 // count every attempt, and every page of a listing
	Failures                   atomic.Int64 // operations that failed after all their attempts
	BytesRead, BytesWritten    atomic.Int64
	Entries                    atomic.Int64 // the entries that scans have taken, from the store or the cache

	loading atomic.Int64 // the loads of the cache that will add to the counts
}

// Use is what some reads have taken from the archive. Entries from the cache cost no requests and no bytes.
type Use struct{ Entries, Requests, Bytes int64 }

// Await returns once all read-ahead requests have finished, or ctx has ended.
func (t *Traffic) Await(ctx context.Context) {
	for t.loading.Load() > 0 && ctx.Err() == nil {
		backoff.Sleep(ctx, 5*time.Millisecond)
	}
}

// Use returns the counts of reads.
func (t *Traffic) Use() Use {
	return Use{t.Entries.Load(), t.Gets.Load() + t.Lists.Load(), t.BytesRead.Load()}
}

// Add counts reads that were made elsewhere.
func (t *Traffic) Add(u Use) {
	t.Entries.Add(u.Entries)
	t.Gets.Add(u.Requests)
	t.BytesRead.Add(u.Bytes)
}

type trafficKey struct{}

// WithTraffic returns a context whose reads, including their read-ahead, are counted in t.
func WithTraffic(ctx context.Context, t *Traffic) context.Context {
	return context.WithValue(ctx, trafficKey{}, t)
}

// TrafficOf returns the Traffic of a context, or nil.
func TrafficOf(ctx context.Context) *Traffic {
	t, _ := ctx.Value(trafficKey{}).(*Traffic)
	return t
}

// count calls the function add with t, and with the Traffic of ctx.
func (t *Traffic) count(ctx context.Context, add func(*Traffic)) {
	add(t)
	if own := TrafficOf(ctx); own != nil {
		add(own)
	}
}

// observe returns a context whose requests are counted.
func (t *Traffic) observe(ctx context.Context) context.Context {
	return request.WithCounter(ctx, func(kind request.Kind) {
		t.count(ctx, func(t *Traffic) {
			counts := [...]*atomic.Int64{request.Get: &t.Gets, request.Put: &t.Puts, request.List: &t.Lists, request.Remove: &t.Removes}
			counts[kind].Add(1)
		})
	})
}

// counted is a store whose requests are counted.
type counted struct {
	Store
	total *Traffic
}

// note counts the end of an operation that has read some data, and returns its error.
func (c counted) note(ctx context.Context, data []byte, err error) error {
	c.total.count(ctx, func(t *Traffic) { t.BytesRead.Add(int64(len(data))) })
	if err == nil {
		progress.Report(ctx)
	} else if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, context.Canceled) {
		c.total.Failures.Add(1)
	}
	return err
}

func (c counted) Put(ctx context.Context, name string, data []byte) error {
	c.total.count(ctx, func(t *Traffic) { t.BytesWritten.Add(int64(len(data))) })
	return c.note(ctx, nil, c.Store.Put(c.total.observe(ctx), name, data))
}

func (c counted) Get(ctx context.Context, name string) ([]byte, error) {
	data, err := c.Store.Get(c.total.observe(ctx), name)
	return data, c.note(ctx, data, err)
}

func (c counted) GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	data, err := c.Store.GetRange(c.total.observe(ctx), name, offset, length)
	return data, c.note(ctx, data, err)
}

func (c counted) ListBetween(ctx context.Context, folder, after, before string, enough int) (map[string]int64, error) {
	sizes, err := c.Store.ListBetween(c.total.observe(ctx), folder, after, before, enough)
	return sizes, c.note(ctx, nil, err)
}

func (c counted) Remove(ctx context.Context, name string) error {
	return c.note(ctx, nil, c.Store.Remove(c.total.observe(ctx), name))
}
