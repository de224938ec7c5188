package streams

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/nemesis/history"
	"github.com/walle-log/walle/tools/rig"
)

// A consumer is one consumer of a shared stream, together with its record.
type consumer struct {
	*history.Consumer
	stream       *stream
	acknowledged atomic.Int64 // a recent position
}

// competitors is how many readers each consumer has.
const competitors = 3

// A competitor waits for a consumer or takes it by force, reads and acknowledges for a while, and leaves.
type competitor struct {
	run      run
	consumer *consumer
	who      string
	rand     *rand.Rand
}

// live runs until ctx ends.
func (c *competitor) live(ctx context.Context) {
	for ctx.Err() == nil {
		if conn, err := c.run.open(ctx, c.run.anyNode(c.rand), settings); err == nil {
			c.takeTurn(ctx, conn)
			if c.rand.IntN(4) == 0 {
				drop(conn)
			}
			rig.HangUp(conn)
		}
		backoff.Sleep(ctx, 50*time.Millisecond)
	}
}

func (c *competitor) takeTurn(ctx context.Context, conn *pgx.Conn) {
	mode := []string{"WAIT", "WAIT", "WAIT", "WAIT", "NOWAIT", "FORCE"}[c.rand.IntN(6)]
	turn, err := c.claim(ctx, conn, mode)
	if err != nil {
		return
	}
	defer func() { c.consumer.Took(turn) }()
	next := turn.Next
	for range 1 + c.rand.IntN(30) {
		if !c.run.Rest(ctx, 5) {
			return
		}
		if next, err = c.read(ctx, conn, next); err != nil {
			return
		}
		ack, err := c.acknowledge(ctx, conn, next-1)
		turn.Acks = append(turn.Acks, ack)
		if err != nil && (!survives(err) || c.rand.IntN(2) == 0) { // a fenced reader may try again
			return
		}
	}
}

func (c *competitor) claim(ctx context.Context, conn *pgx.Conn, mode string) (history.Turn, error) {
	ctx, stop := limit(ctx, conn, lease+patience)
	defer stop()
	turn := history.Turn{Span: history.Span{Call: c.run.Now()}, Who: c.who}
	sql := fmt.Sprintf("CLAIM CONSUMER %s %s WITH (reader = '%s')", c.consumer.Name, mode, c.who)
	err := conn.QueryRow(ctx, sql).Scan(nil, &turn.Term, nil, nil, nil, nil, &turn.Next, nil)
	turn.Return = c.run.Now()
	if err != nil {
		c.refused("claim consumer", err)
	}
	return turn, err
}

// read reads the entries that its node knows, beginning at the given id. It returns the id that follows them.
func (c *competitor) read(ctx context.Context, conn *pgx.Conn, next int64) (int64, error) {
	ctx, stop := limit(ctx, conn, patience)
	defer stop()
	s := c.consumer.stream
	sql := fmt.Sprintf("SELECT entry_id, term, data FROM %s WHERE entry_id >= $1 ORDER BY entry_id LIMIT 1000", s.Name)
	if c.rand.IntN(2) == 0 {
		sql = fmt.Sprintf("SELECT entry_id, term, data FROM tail('%s', $1) LIMIT 2", s.Name)
	}
	var id, term int64
	var data []byte
	rows, _ := conn.Query(ctx, sql, next) // ForEachRow returns the error
	_, err := pgx.ForEachRow(rows, []any{&id, &term, &data}, func() error {
		if id != next {
			s.Complain("%s got entry %d in place of entry %d", c.who, id, next)
		}
		s.Observe(id, history.Entry{Term: term, Digest: history.Digest(data)}, c.who)
		next = id + 1
		return nil
	})
	if err != nil {
		c.run.Refused("consume", err)
	}
	return next, err
}

func (c *competitor) acknowledge(ctx context.Context, conn *pgx.Conn, id int64) (history.Ack, error) {
	ctx, stop := limit(ctx, conn, patience)
	defer stop()
	ack := history.Ack{Span: history.Span{Call: c.run.Now()}, To: id}
	_, err := conn.Exec(ctx, fmt.Sprintf("ACK CONSUMER %s TO $1", c.consumer.Name), id)
	ack.Return, ack.Outcome = c.run.Now(), outcomeOf(err)
	if err != nil {
		c.refused("ack", err)
		return ack, err
	}
	c.run.Count("entries consumed", int(id-c.consumer.acknowledged.Swap(id)))
	return ack, nil
}

// refused counts an error. It records a violation if a position was out of range. That cannot happen legitimately,
// because no entry is trimmed, and only entries that were read are acknowledged.
func (c *competitor) refused(what string, err error) {
	c.run.Refused(what, err)
	if rig.Code(err) == "22023" {
		c.consumer.stream.Complain("%s of %s: %v", what, c.who, err)
	}
}

// judge claims the consumer a last time, and checks its record.
func (c *consumer) judge(ctx context.Context, conn *pgx.Conn) error {
	last := &competitor{run: c.stream.run, consumer: c, who: "last competitor"}
	turn, err := last.claim(ctx, conn, "FORCE")
	if err != nil {
		return fmt.Errorf("consumer %s cannot be claimed any more: %w", c.Name, err)
	}
	c.Took(turn)
	c.Check()
	return nil
}
