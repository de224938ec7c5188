package archive

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// TestLoadsAreBounded fails if many readers of large entries can make the node load more than the cache's size at once,
// or if a part never gets its turn. Loads go on when their readers have left, so no statement counts them.
func TestLoadsAreBounded(t *testing.T) {
	const limit = 64 << 20
	for bytes, want := range map[int64]int64{0: loadsAtOnce, 512 << 10: loadsAtOnce, 4 << 20: 16, 2 * limit: 1} {
		synctest.Test(t, func(t *testing.T) {
			c := newCache(limit)
			defer c.close()
			var begun atomic.Int64
			var items []*item
			answer := make(chan struct{})
			for key := range 2 * loadsAtOnce {
				it, _ := c.start(t.Context(), part{key: key, bytes: bytes, load: func(context.Context) (any, error) {
					begun.Add(1)
					<-answer
					return key, nil
				}})
				items = append(items, it)
			}
			synctest.Wait()
			if begun.Load() != want {
				t.Errorf("%d parts of %d bytes are loaded at once, want %d", begun.Load(), bytes, want)
			}
			close(answer)
			for key, it := range items {
				if got, err := await[int](t.Context(), it); got != key || err != nil {
					t.Errorf("part %d is %d: %v", key, got, err)
				}
			}
		})
	}
}
