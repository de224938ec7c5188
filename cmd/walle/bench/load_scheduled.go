package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/launch"
)

// dueTime returns the due time of a scheduled job. The job's id is that time in microseconds since 1970, negated for
// the jobs of --scheduled.
func dueTime(id int64) time.Time { return time.UnixMicro(max(id, -id)) }

const (
	year    = 365 * 24 * time.Hour
	dueRate = 200                    // jobs per second in the load named due, unless --rate is given
	notice  = 500 * time.Millisecond // the time between a measured job's append and its due time
)

// newScheduledQueue returns a queue with p.scheduled jobs, which are due at random times within the next year. The queue's
// dispatcher has already read past these jobs.
func (s *site) newScheduledQueue(ctx context.Context, p params) (queue, error) {
	q, err := s.newQueue(ctx, p, byDueTime)
	if err != nil {
		return q, err
	}
	data, random, now := newPayloads(p.size, 3), rand.New(rand.NewPCG(3, 1)), time.Now().UnixMicro()
	if err := q.copyJobs(ctx, p.scheduled, data, func(int) int64 { return -now - random.Int64N(year.Microseconds()) }); err != nil {
		return q, err
	}
	last, err := q.schedule(ctx, time.Now())
	if err != nil {
		return q, err
	}
	return q, q.workUntil(ctx, last)
}

func (q queue) copyJobs(ctx context.Context, n int, data *payloads, idOf func(i int) int64) error {
	rows := pgx.CopyFromSlice(n, func(i int) ([]any, error) {
		id := idOf(i)
		return []any{dueTime(id), id, data.next()}, nil
	})
	_, err := q.conn.CopyFrom(ctx, pgx.Identifier{q.name}, []string{"run_at", "id", "data"}, rows)
	return err
}

func (q queue) schedule(ctx context.Context, at time.Time) (id int64, err error) {
	id = at.UnixMicro()
	_, err = q.conn.Exec(ctx, "INSERT INTO "+q.name+" VALUES ($1, $2)", dueTime(id), id)
	return id, err
}

// workUntil receives and acknowledges jobs until it has received the job with the given id.
func (q queue) workUntil(ctx context.Context, id int64) error {
	for {
		b, err := q.receive(ctx, q.conn, 100, time.Hour)
		if err := cmp.Or(err, b.checkDue(), q.acknowledge(ctx, q.conn, b)); err != nil || slices.Contains(b.ids, id) {
			return err
		}
	}
}

func (b received) checkDue() error {
	for _, id := range b.ids {
		if early := time.Until(dueTime(id)); early > 0 {
			return fmt.Errorf("a job came %v before its due time, by the clock of this machine", early)
		}
	}
	return nil
}

// dueJobs schedules jobs at a fixed rate, and measures how late the waiting workers get them.
type dueJobs struct{}

func (dueJobs) prepare(ctx context.Context, s *site, p params) (work, error) {
	q, err := s.newScheduledQueue(ctx, p)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, r *recorder) error {
		var missing atomic.Int64 // jobs that were scheduled but have not arrived
		working, stop := context.WithCancel(context.WithoutCancel(ctx))
		g, working := errgroup.WithContext(working)
		g.Go(func() error {
			return q.each(working, func(ctx context.Context, conn *pgx.Conn) error {
				return q.recordLateness(ctx, conn, p.batch, r, &missing)
			})
		})
		g.Go(func() error {
			defer stop()
			err := q.scheduleAtRate(ctx, p, r, &missing)
			for end := time.Now().Add(time.Minute); err == nil && missing.Load() > 0 && backoff.Sleep(working, time.Millisecond); {
				if time.Now().After(end) {
					return fmt.Errorf("%d jobs are more than a minute late", missing.Load())
				}
			}
			return err
		})
		return g.Wait()
	}, nil
}

// scheduleAtRate appends jobs with evenly spaced due times. A slow append makes the next one larger, so the rate stays
// constant.
func (q queue) scheduleAtRate(ctx context.Context, p params, r *recorder, missing *atomic.Int64) error {
	data, next := newPayloads(p.size, 1), time.Now().Add(notice)
	step := max(time.Microsecond, time.Duration(float64(time.Second)/cmp.Or(p.rate, dueRate)))
	for backoff.Sleep(ctx, max(notice/10, time.Until(next)-notice)) {
		ids := make([]int64, r.take(1+int((notice-time.Until(next))/step)))
		if len(ids) == 0 {
			break
		}
		for i := range ids {
			ids[i], next = next.UnixMicro(), next.Add(step)
		}
		missing.Add(int64(len(ids)))
		if err := q.copyJobs(context.WithoutCancel(ctx), len(ids), data, func(i int) int64 { return ids[i] }); err != nil {
			return err
		}
	}
	return nil
}

// recordLateness is one worker of dueJobs.
func (q queue) recordLateness(ctx context.Context, conn *pgx.Conn, limit int, r *recorder, missing *atomic.Int64) error {
	for {
		b, err := q.receive(ctx, conn, limit, time.Hour)
		if err := cmp.Or(err, b.checkDue()); err != nil {
			return err
		}
		for _, id := range b.ids {
			o := op{dueTime(id).Sub(r.base), 1, b.bytes / len(b.ids)}
			if id > 0 {
				r.record(r.now(), o)
				missing.Add(-1)
			} else if o.start > 0 {
				r.late(r.now(), o)
			}
		}
		if err := q.acknowledge(ctx, conn, b); err != nil {
			return err
		}
	}
}

// dueTakeOver kills the dispatcher's node just before a job is due.
type dueTakeOver struct{}

func (l dueTakeOver) prepare(ctx context.Context, s *site, p params) (work, error) {
	p.workers = 0
	q, err := s.newScheduledQueue(ctx, p)
	return func(ctx context.Context, r *recorder) (err error) {
		for err == nil && r.take(1) == 1 {
			err = l.round(ctx, s, &q, r)
		}
		return err
	}, err
}

func (dueTakeOver) round(ctx context.Context, s *site, q *queue, r *recorder) error {
	// Once an immediate job is done, the dispatcher is running and its cursor has passed the scheduled job. The next
	// dispatcher must then find the scheduled job again.
	id, err := q.schedule(ctx, time.Now().Add(notice))
	if err != nil {
		return err
	}
	immediate, err := q.schedule(ctx, time.Now())
	if err != nil {
		return err
	}
	if err := q.workUntil(ctx, immediate); err != nil {
		return err
	}
	if time.Now().After(dueTime(id)) { // the machine was slow, and the job may be done
		r.giveBack(1)
		return nil
	}
	victim, err := q.leaveDispatcher(ctx, s)
	if err != nil {
		return err
	}
	start := r.now()
	victim.Kill()
	if err := q.workUntil(ctx, id); err != nil {
		return err
	}
	r.record(r.now(), op{start: start, entries: 1})
	if err := victim.Start(); err != nil {
		return err
	}
	return s.demo.await(ctx, victim)
}

// leaveDispatcher returns the dispatcher's node, and moves the queue's session to another.
func (q *queue) leaveDispatcher(ctx context.Context, s *site) (*launch.Node, error) {
	var name string
	err := q.conn.QueryRow(ctx, "SELECT reader_node FROM walle.consumers WHERE name = $1", q.name).Scan(&name)
	i := slices.IndexFunc(s.demo.Nodes, func(n *launch.Node) bool { return n.Name == name })
	if i < 0 {
		return nil, errors.Join(errors.New("the dispatcher's node is unknown"), err)
	}
	q.conn, err = s.connect(ctx, i+1)
	return s.demo.Nodes[i], err
}
