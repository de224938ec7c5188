package streams

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/nemesis/history"
	"github.com/walle-log/walle/tools/rig"
)

// A reader reads all streams from one node, from the beginning on, and follows them.
type reader struct {
	run     run
	node    *rig.Node
	rand    *rand.Rand
	cursors []cursor
}

// live runs until ctx ends.
func (r *reader) live(ctx context.Context) {
	for ctx.Err() == nil {
		conn, err := r.run.openAt(ctx, r.node, settings)
		if err == nil {
			r.rename()
			err = r.read(ctx, conn)
			drop(conn)
		}
		if err != nil {
			backoff.Sleep(ctx, 50*time.Millisecond)
		}
	}
}

// rename gives the reader a new name in the record if its node's disk was replaced, because the new disk may have
// fewer entries than the reader saw before. The session must already be open: a disk changes only while its node is
// down.
func (r *reader) rename() {
	for i := range r.cursors {
		r.cursors[i].who = fmt.Sprintf("reader at %s (disk %d)", r.node, 1+r.node.Disk.Restores.Load())
	}
}

// read reads until something fails.
func (r *reader) read(ctx context.Context, conn *pgx.Conn) error {
	linearizable := r.rand.IntN(2) == 0
	if !linearizable {
		done, stop := limit(ctx, conn, patience)
		_, err := conn.Exec(done, "SET read_consistency = 'default'")
		stop()
		if err != nil {
			return err
		}
	}
	for range 1 + r.rand.IntN(200) {
		if !r.run.Rest(ctx, 1+16/len(r.cursors)) {
			return nil
		}
		c := &r.cursors[r.rand.IntN(len(r.cursors))]
		if r.rand.IntN(300) == 0 {
			c.rewind()
		}
		if err := r.advance(ctx, conn, c, linearizable); err != nil {
			return err
		}
		if r.rand.IntN(10) == 0 {
			if err := r.findWriter(ctx, conn, c.stream); err != nil {
				return err
			}
		}
	}
	return nil
}

// findWriter records the term that walle.writers shows.
func (r *reader) findWriter(ctx context.Context, conn *pgx.Conn, s *stream) error {
	ctx, stop := limit(ctx, conn, 5*patience)
	defer stop()
	t := history.Token{Span: history.Span{Call: r.run.Now()}, Source: history.FromWriters}
	rows, err := conn.Query(ctx, "SELECT writer, term FROM walle.writers WHERE stream = $1", s.Name)
	if err == nil {
		_, err = pgx.ForEachRow(rows, []any{&t.Writer, &t.Term}, func() error {
			t.Return = r.run.Now()
			s.Told(t)
			return nil
		})
	}
	if err != nil {
		r.run.Refused("walle.writers", err)
	}
	return err
}

func (r *reader) advance(ctx context.Context, conn *pgx.Conn, c *cursor, linearizable bool) error {
	ctx, stop := limit(ctx, conn, 5*patience)
	defer stop()
	view, err := c.read(ctx, conn, r.run.Now)
	if err != nil {
		r.run.Refused("read", err)
		if rig.Code(err) == "22023" {
			c.rewind()
		}
		return err
	}
	view.Recent = true
	if !linearizable {
		r.run.Count("default reads that must be fresh", 1)
	}
	c.stream.View(view)
	r.run.Count("reads", 1)
	return nil
}
