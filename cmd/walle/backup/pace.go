package backup

import (
	"context"
	"time"
)

// pace limits how many bytes of entries a run handles in a second, so that the disks and processors of
// the nodes have time for others. The zero pace has no limit.
type pace struct {
	limit int64 // bytes a second
	began time.Time
	bytes int64 // since then
}

// paceEvery is after how many bytes a run looks at the clock.
const paceEvery = 256 << 10

// wait is called with the size of each entry.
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
