package backup

import (
	"context"
	"time"
)

// pace limits how many bytes of entries a run handles per second, so that the nodes' disks and processors have time
// for other work. The zero value has no limit.
type pace struct {
	limit int64 // bytes a second
	began time.Time
	bytes int64 // bytes handled since began
}

// paceEvery is the number of bytes between two checks of the clock.
const paceEvery = 256 << 10

// wait counts an entry of the given size, and sleeps if the run is ahead of its limit.
func (p *pace) wait(ctx context.Context, size int) {
	before := p.bytes / paceEvery
	p.bytes += int64(size)
	if p.limit == 0 || p.bytes/paceEvery == before {
		return
	}
	if p.began.IsZero() {
		p.began = time.Now()
	}
	due := p.began.Add(time.Duration(float64(p.bytes) / float64(p.limit) * float64(time.Second)))
	select {
	case <-time.After(time.Until(due)):
	case <-ctx.Done():
	}
}
