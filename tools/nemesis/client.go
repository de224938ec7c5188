package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/nemesis/history"
)

// Session settings of the clients. A standby waits in CLAIM without a limit.
var (
	settings = map[string]string{"append_timeout": "1s", "read_consistency": "linearizable", "lock_timeout": "2s"}
	standby  = map[string]string{"append_timeout": "1s", "read_consistency": "linearizable", "lock_timeout": "0"}
)

// open connects a client to a node.
func (r *run) open(ctx context.Context, node int, settings map[string]string) (*pgx.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	conn, err := r.cluster.connect(ctx, node, settings)
	if err != nil && ctx.Err() == nil {
		r.stats.count(func() { r.stats.refused["connect "+codeOf(err)]++ })
	}
	return conn, err
}

// limit breaks the connection if something takes longer than d. A context with a deadline would
// not do: pgx would then close the session cleanly, and the stream would be released at a time
// that its program does not know.
func limit(ctx context.Context, conn *pgx.Conn, d time.Duration) (_ context.Context, stop func()) {
	timer := time.AfterFunc(d, func() { drop(conn) })
	return context.WithoutCancel(ctx), func() { timer.Stop() }
}

// drop breaks a connection.
func drop(conn *pgx.Conn) { _ = conn.PgConn().Conn().Close() }

// refused counts an error. An error that means a bug in WALLE is a violation.
func (r *run) refused(s *stream, what string, err error) {
	r.stats.count(func() { r.stats.refused[what+" "+codeOf(err)]++ })
	if isBug(err) {
		s.Complain("%s: %v", what, err)
	}
}

// A reader reads all streams from one node, from the beginning on, and follows them.
type reader struct {
	run     *run
	node    int
	rand    *rand.Rand
	cursors []cursor
}

// live runs until ctx ends.
func (r *reader) live(ctx context.Context) {
	for ctx.Err() == nil {
		conn, err := r.run.open(ctx, r.node, settings)
		if err == nil {
			r.rename()
			err = r.read(ctx, conn)
			drop(conn)
		}
		if err != nil {
			_ = pause(ctx, 50*time.Millisecond)
		}
	}
}

// rename makes the reader another one if its node has another disk, from which it may get fewer
// entries than before. The session must be open already: a disk changes only while its node is off.
func (r *reader) rename() {
	n := r.run.cluster.nodes[r.node-1]
	for i := range r.cursors {
		r.cursors[i].who = fmt.Sprintf("reader at %s (disk %d)", n.name, 1+n.restores.Load())
	}
}

// read reads until something fails.
func (r *reader) read(ctx context.Context, conn *pgx.Conn) error {
	recent := r.rand.IntN(2) == 0
	if !recent {
		done, stop := limit(ctx, conn, patience)
		_, err := conn.Exec(done, "SET read_consistency = 'default'")
		stop()
		if err != nil {
			return err
		}
	}
	for range 1 + r.rand.IntN(200) {
		if err := pause(ctx, time.Duration(r.rand.Int64N(int64(r.run.cfg.pace))*4)); err != nil {
			return nil
		}
		c := &r.cursors[r.rand.IntN(len(r.cursors))]
		if r.rand.IntN(300) == 0 {
			c.rewind()
		}
		if err := r.advance(ctx, conn, c, recent); err != nil {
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
	t := history.Token{Span: history.Span{Call: r.run.now()}, Source: history.FromWriters}
	rows, err := conn.Query(ctx, "SELECT writer, term FROM walle.writers WHERE stream = $1", s.Name)
	if err == nil {
		_, err = pgx.ForEachRow(rows, []any{&t.Writer, &t.Term}, func() error {
			t.Return = r.run.now()
			s.Told(t)
			return nil
		})
	}
	if err != nil {
		r.run.refused(s, "walle.writers", err)
	}
	return err
}

func (r *reader) advance(ctx context.Context, conn *pgx.Conn, c *cursor, recent bool) error {
	ctx, stop := limit(ctx, conn, 5*patience)
	defer stop()
	view, err := c.read(ctx, conn, r.run.now)
	if err != nil {
		r.run.refused(c.stream, "read", err)
		if codeOf(err) == "22023" {
			c.rewind()
		}
		return err
	}
	view.Recent = recent
	c.stream.View(view)
	r.run.stats.count(func() { r.run.stats.reads++ })
	return nil
}
