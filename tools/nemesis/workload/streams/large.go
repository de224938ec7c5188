package streams

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/nemesis/history"
)

// Large is a workload with a stream whose groups take seconds to cross a throttled link. That is longer than the
// stream's lease and its programs' append_timeout. On average, the groups use a fifth of a 10 Mbit/s link.
type Large struct{ set }

const (
	largeGroup    = 6 << 20 // the maximum size of a group, in bytes
	largeRate     = 250_000 // bytes a second
	largePatience = 20 * time.Second
)

// Prepare creates the stream.
func (w *Large) Prepare(ctx context.Context, r *campaign.Run) error {
	w.run = run{r}
	s := &stream{Stream: &history.Stream{Name: "large"}, replicas: 3, trims: true, large: true}
	w.addRivals(s)
	return w.create(ctx, s, byAge)
}

// patience is how long the stream's programs wait for an answer.
func (s *stream) patience() time.Duration {
	if s.large {
		return largePatience
	}
	return patience
}

// appendLarge appends a large group, of few or many entries, if largeRate allows the next large group by now. Otherwise
// it appends a small entry and trims the stream, to keep it short.
func (p *program) appendLarge(ctx context.Context, conn *pgx.Conn) error {
	if p.run.Now() < time.Duration(p.stream.nextLarge.Load()) {
		backoff.Sleep(ctx, lease/8)
		if err := p.append(ctx, conn, 1, p.statement); err != nil {
			return err
		}
		return p.trim(ctx, conn)
	}
	size, group := p.rand.IntN(largeGroup), make([][]byte, 1<<p.rand.IntN(8))
	p.stream.nextLarge.Store(int64(p.run.Now() + time.Duration(size)*time.Second/largeRate))
	for i := range group {
		p.named++
		group[i] = sizedPayload(fmt.Sprintf("%s/%d", p.who, p.named), size/len(group), p.rand)
	}
	began := p.run.Now()
	err := p.try(ctx, conn, doubt{group, p.cursor.tail + 1}, p.statement)
	if err == nil {
		p.run.Time("a large group", p.run.Now()-began)
	}
	return err
}
