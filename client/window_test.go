package client

import (
	"testing"
	"time"

	"github.com/walle-log/walle/internal/statelog"
)

// TestWindow fails where a backlog would delay a renewal for too long on a slow link, or leave a long link idle.
func TestWindow(t *testing.T) {
	const prompt = 125 * time.Millisecond
	for _, link := range []struct {
		bytesPerSecond int64
		roundTrip      time.Duration
		least          int64 // what fills the link
	}{{2 << 20, time.Millisecond, minWindow}, {100 << 20, 50 * time.Millisecond, 5 << 20}} {
		w := &windowShare{window: newWindow(maxBacklog)}
		var queue []time.Duration // when each part was sent
		var clock, free time.Duration
		for range 1000 {
			for w.take(statelog.PartBytes) {
				queue = append(queue, clock)
			}
			free = max(free, queue[0]) + time.Duration(statelog.PartBytes*int64(time.Second)/link.bytesPerSecond)
			clock = free + link.roundTrip
			delay := clock - queue[0]
			if delay > 3*prompt { // half of the time for which a renewal is valid
				t.Fatalf("%+v: an answer took %v", link, delay)
			}
			w.answered(statelog.PartBytes, delay > prompt)
			queue = queue[1:]
		}
		if w.window.limit < link.least {
			t.Errorf("%+v: the window is %d", link, w.window.limit)
		}
	}
}

// TestSharedWindow fails if links together exceed their window, overtake each other, or keep space that they cannot use.
func TestSharedWindow(t *testing.T) {
	w, woken := newWindow(initialWindow), make(chan struct{}, 1)
	a, b, c, d := &windowShare{window: w}, &windowShare{window: w}, &windowShare{window: w, wake: woken}, &windowShare{window: w}
	take := func(s *windowShare, cost int64, want bool) {
		t.Helper()
		if s.take(cost) != want {
			t.Fatalf("take(%d) is %v with %d of %d bytes used", cost, !want, w.used, w.limit)
		}
	}
	take(a, initialWindow, true)
	take(b, initialWindow, false)
	take(c, initialWindow, false)
	take(d, smallAppend, true)
	take(d, smallAppend, false)
	a.answered(initialWindow, false)
	take(a, initialWindow, false)
	take(c, initialWindow, false)
	b.leaveLine()
	take(c, initialWindow, true)
	for _, s := range []*windowShare{a, b, c, d} {
		s.close()
	}
	if w.used != 0 || len(w.waiting) != 0 || len(woken) != 1 {
		t.Errorf("%d bytes are used, %d links wait, and %d were woken", w.used, len(w.waiting), len(woken))
	}
}
