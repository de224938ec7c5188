package main

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// The archive is a stream that is filled before the first fault, and never again. So its copies
// have to move without a writer, and from the start of the run that takes some seconds.
const (
	archiveGroups = 32
	archiveGroup  = 16       // entries
	archiveEntry  = 16 << 10 // bytes
)

// fillArchive appends all entries of the archive, and releases it.
func (r *run) fillArchive(ctx context.Context, s *stream) error {
	p := r.newProgram(s, "archivist", false, 99)
	defer p.belief.close()
	return r.retry(ctx, func(ctx context.Context) error {
		return r.with(ctx, r.cluster.nodes[0], func(conn *pgx.Conn) error { return p.archive(ctx, conn) })
	})
}

// archive appends what the archive still lacks.
func (p *program) archive(ctx context.Context, conn *pgx.Conn) error {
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
	for p.cursor.tail < archiveGroups*archiveGroup {
		group := make([][]byte, archiveGroup)
		for i := range group {
			p.named++
			group[i] = sizedPayload(fmt.Sprintf("%s/%d", p.who, p.named), archiveEntry, p.rand)
		}
		if err := p.try(ctx, conn, doubt{group, p.cursor.tail + 1}, p.statement); err != nil {
			return err
		}
	}
	return nil
}
