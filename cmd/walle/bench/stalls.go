package bench

import (
	"context"
	"errors"
	"os"
	"slices"
	"time"
)

// stallProbeEvery is the pause between two syncs of the probe.
const stallProbeEvery = 10 * time.Millisecond

// probeStalls repeatedly syncs one page in dir, outside the nodes. If an append was slow while the probe was fast, the
// append waited inside a node. If both were slow, the disk or the processors stalled.
func probeStalls(dir string) work {
	return func(ctx context.Context, r *recorder) (err error) {
		f, err := os.CreateTemp(dir, "fsync-")
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
		var syncs, wakeUps []span
		for page := make([]byte, 4<<10); ctx.Err() == nil; {
			due := r.now() + stallProbeEvery
			pause(stallProbeEvery)
			woke := r.now()
			_, err := f.WriteAt(page, 0)
			if err = errors.Join(err, f.Sync()); err != nil {
				return err
			}
			syncs, wakeUps = append(syncs, span{woke, r.now()}), append(wakeUps, span{due, woke})
		}
		r.mu.Lock()
		slowest := slices.Clone(r.slowest.spans)
		r.mu.Unlock()
		for _, s := range slowest {
			r.note("an append took %d ms, while the probe's sync took up to %d ms and its wake-up %d ms",
				s.length().Milliseconds(), longestDuring(syncs, s).Milliseconds(), longestDuring(wakeUps, s).Milliseconds())
		}
		return nil
	}
}

// longestDuring returns the length of the longest span that overlaps s.
func longestDuring(spans []span, s span) (longest time.Duration) {
	for _, other := range spans {
		if other.overlaps(s) {
			longest = max(longest, other.length())
		}
	}
	return longest
}
