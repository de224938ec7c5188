package archiver

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/walle-log/walle/internal/progress"
)

// memory limits how many objects the visits and the sweeper hold in memory at once. Any goroutine may use it.
type memory struct {
	objects *semaphore.Weighted
	waiting sync.Map // the keys point to the contexts of the hold calls that are waiting
}

func newMemory(objects int) *memory { return &memory{objects: semaphore.NewWeighted(int64(objects))} }

// hold waits until one more object fits. It returns the context for the work on that object, and the function that frees
// the memory.
//
// Progress on that object also counts as progress for all waiting callers. Otherwise a visit could time out while it
// waits for memory, before the catalog has recorded the objects that the visit has already uploaded. On a slow link
// with a backlog in many streams, that would happen again and again, and the backlog would never be archived.
func (m *memory) hold(ctx context.Context) (held context.Context, release func(), _ error) {
	m.waiting.Store(&ctx, nil)
	defer m.waiting.Delete(&ctx)
	if err := m.objects.Acquire(ctx, 1); err != nil {
		return nil, nil, err
	}
	held = progress.WithObserver(ctx, func() {
		for waiter := range m.waiting.Range {
			progress.Report(*waiter.(*context.Context))
		}
	})
	return held, func() { m.objects.Release(1) }, nil
}
