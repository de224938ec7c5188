package main

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// The dormant stream is filled before the first fault, and never again. So its copies
// have to move without a writer, and from the start of the run that takes some seconds.
const (
	dormantGroups = 32
	dormantGroup  = 16       // entries
	dormantEntry  = 16 << 10 // bytes
)

// fillDormant appends all entries of the dormant stream, and releases it.
func (r *run) fillDormant(ctx context.Context, s *stream) error {
	p := r.newProgram(s, "filler", false, 99)
	defer p.belief.close()
	return r.retry(ctx, func(ctx context.Context) error {
		return r.with(ctx, r.cluster.nodes[0], func(conn *pgx.Conn) error { return p.fillUp(ctx, conn) })
	})
}

// fillUp appends what the dormant stream still lacks.
func (p *program) fillUp(ctx context.Context, conn *pgx.Conn) error {
	defer p.belief.giveUp() // the end of the session releases the stream
	if err := p.claim(ctx, conn, calmAtMost); err != nil {
		return err
	}
	if err := p.catchUp(ctx, conn); err != nil {
		return err
	}
	if err := p.settle(ctx, conn); err != nil {
		return err
	}
	for p.cursor.tail < dormantGroups*dormantGroup {
		group := make([][]byte, dormantGroup)
		for i := range group {
			p.named++
			group[i] = sizedPayload(fmt.Sprintf("%s/%d", p.who, p.named), dormantEntry, p.rand)
		}
		if err := p.try(ctx, conn, doubt{group, p.cursor.tail + 1}, p.statement); err != nil {
			return err
		}
	}
	return nil
}
