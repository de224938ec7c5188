package place

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/walle-log/walle/archive/request"
	"github.com/walle-log/walle/internal/progress"
)

// Mount is a Directory whose calls return when their contexts end, and fail if the file system does not answer.
//
// While the server of a hard NFS mount is away, system calls block, and nothing can interrupt them. So each call runs
// on a goroutine of its own, which is left behind if necessary. Like a failed request to S3, such a call may still
// take effect.
type Mount struct {
	dir   Directory
	calls chan struct{} // one element for each call that has not returned; further calls wait
}

// mountCalls limits the threads that one Mount can block.
const mountCalls = 256

var errHung = errors.New("the file system does not respond")

// NewMount does not touch the directory.
func NewMount(dir string) *Mount { return &Mount{Directory(dir), make(chan struct{}, mountCalls)} }

func (m *Mount) String() string { return m.dir.String() }

// Check returns an error unless the directory exists and the function test succeeds. Like any access to the mount,
// that function may block.
func (m *Mount) Check(ctx context.Context, test func() error) error {
	_, err := detached(ctx, m, 0, func(context.Context) (Place, error) {
		if err := test(); err != nil {
			return nil, err
		}
		return openDirectory(m.String(), false)
	})
	return err
}

// detached runs a call, and waits for it as long as it makes progress. The more bytes the call transfers, the longer it
// may go without progress, because some file systems transfer the whole file at its first read, or when it is synced.
func detached[T any](ctx context.Context, m *Mount, bytes int64, call func(context.Context) (T, error)) (none T, _ error) {
	if ctx.Err() != nil {
		return none, ctx.Err()
	}
	ctx, cancel := progress.WithTimeoutCause(ctx, stallLimit+time.Duration(bytes/bytesPerSecond)*time.Second, errHung)
	defer cancel()
	var result T
	done := make(chan error, 1)
	select {
	case m.calls <- struct{}{}:
		go func() {
			var err error
			result, err = call(ctx)
			<-m.calls
			done <- err
		}()
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return none, fmt.Errorf("%s: %w", m, context.Cause(ctx))
	}
}

func (m *Mount) Put(ctx context.Context, name string, data []byte) error {
	request.Count(ctx, request.Put)
	_, err := detached(ctx, m, int64(len(data)), func(ctx context.Context) (any, error) { return nil, m.dir.Put(ctx, name, data) })
	return err
}

func (m *Mount) Get(ctx context.Context, name string) ([]byte, error) {
	request.Count(ctx, request.Get)
	return detached(ctx, m, 0, func(ctx context.Context) ([]byte, error) { return m.dir.Get(ctx, name) })
}

func (m *Mount) GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	request.Count(ctx, request.Get)
	return detached(ctx, m, length, func(ctx context.Context) ([]byte, error) { return m.dir.GetRange(ctx, name, offset, length) })
}

func (m *Mount) ListBetween(ctx context.Context, folder, after, before string, enough int) (map[string]int64, error) {
	request.Count(ctx, request.List)
	return detached(ctx, m, 0, func(ctx context.Context) (map[string]int64, error) {
		return m.dir.ListBetween(ctx, folder, after, before, enough)
	})
}

func (m *Mount) Remove(ctx context.Context, name string) error {
	request.Count(ctx, request.Remove)
	_, err := detached(ctx, m, 0, func(ctx context.Context) (any, error) { return nil, m.dir.Remove(ctx, name) })
	return err
}
