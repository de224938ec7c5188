package sequencer

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// The caches of idle sequencers must stay near the node's limit as others join, without a wake for each of those.
func TestIdleCachesFollowTheirShare(t *testing.T) {
	const limit, sequencers = 1 << 30, 1000
	m := newKeyMemory(Config{CacheBytes: limit})
	sizes, wakes := make(map[chan struct{}]int), 0
	for range sequencers {
		joining := make(chan struct{}, 1)
		m.join(joining)
		sizes[joining] = m.share()
		total := 0
		for wake := range sizes {
			if len(wake) > 0 {
				<-wake
				sizes[wake], wakes = m.share(), wakes+1
			}
			total += sizes[wake]
		}
		if total > limit+limit/8 {
			t.Fatalf("%d caches have %d bytes", len(sizes), total)
		}
	}
	for wake := range sizes {
		m.leave(wake)
	}
	if wakes > 10*sequencers || m.share() != limit {
		t.Errorf("%d wakes, and a share of %d at the end", wakes, m.share())
	}
}

// A large batch must wait for the others, also one that exceeds the limit, but only as long as its context lasts.
func TestLargeBatchesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 100 * valueBytes
		m := newKeyMemory(Config{WorkBytes: limit})
		reserve := func(values int, want int64) int64 {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			got := m.reserve(ctx, values)
			if got != want {
				t.Fatalf("%d values got %d bytes, want %d", values, got, want)
			}
			return got
		}
		first := reserve(60, 60*valueBytes)
		m.release(reserve(60, 0))
		time.AfterFunc(time.Second, func() { m.release(first) })
		reserve(1000, limit)
		reserve(1, 0)
	})
}
