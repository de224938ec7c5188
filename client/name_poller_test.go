package client

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestPollsAreShared fails if the number of polls grows with the number of partitions, or if a partition gets the outcome
// of a poll that began before it asked. A thousand partitions ask within one second.
func TestPollsAreShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		poller, polls := namePoller{turn: make(chan struct{}, 1)}, 0
		poll := func(context.Context) namePoll {
			polls++
			began := time.Now().Format(time.StampMicro)
			<-time.After(20 * time.Millisecond)
			return namePoll{first: names{began}}
		}
		var partitions sync.WaitGroup
		for range 1000 {
			<-time.After(time.Millisecond)
			partitions.Go(func() {
				asked := time.Now().Format(time.StampMicro)
				if outcome, err := poller.next(t.Context(), poll); err != nil || outcome.first[0] < asked {
					t.Errorf("a partition that asked at %s got the poll of %v: %v", asked, outcome.first, err)
				}
			})
		}
		partitions.Wait()
		if polls > 6 {
			t.Errorf("the partitions have polled %d times", polls)
		}
	})
}
