package campaign

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/rig"
)

// On a bad day (see badDays), a leader's failure may be excused if the plainLoop on the same node had trouble too.
// These are the two kinds of trouble. In a lapse, the loop's lease has run out. In a close call, it nearly has. No
// other excuse is based on measurements.
const (
	plainLapse = "a lapse of the plain loop"
	closeCall  = "a close call of the plain loop"
)

// plainPrefix begins the names of the plain loops' streams.
const plainPrefix = "plain_"

// comparison records on which nodes the leaders were, and on which nodes the plain loops (see plainLoop) had trouble.
// It is safe for concurrent use.
type comparison struct {
	mu       sync.Mutex
	leaders  map[string][]nodeEvent // by stream: each arrival of its leader on a node
	troubles map[string][]nodeEvent // by cause
	ignored  string                 // the trouble of this node's plain loop is no excuse
}

type nodeEvent struct {
	node string
	at   time.Duration // by Run.Now
}

func (c *comparison) noteLeader(stream, node string, at time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leaders == nil {
		c.leaders = make(map[string][]nodeEvent)
	}
	if arrivals := c.leaders[stream]; len(arrivals) == 0 || arrivals[len(arrivals)-1].node != node {
		c.leaders[stream] = append(arrivals, nodeEvent{node, at})
	}
}

func (c *comparison) noteTrouble(cause, node string, at time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.troubles == nil {
		c.troubles = make(map[string][]nodeEvent)
	}
	if node != c.ignored {
		c.troubles[cause] = append(c.troubles[cause], nodeEvent{node, at})
	}
}

func (c *comparison) ignore(node string) (undo func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ignored = node
	return func() { c.ignore("") }
}

func (c *comparison) leadersOn(node string) (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, arrivals := range c.leaders {
		if arrivals[len(arrivals)-1].node == node {
			n++
		}
	}
	return n
}

// excuses reports whether, since the given time, the stream's leader was on a node whose plain loop had trouble with
// this cause.
func (c *comparison) excuses(cause, stream string, since time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, arrival := range slices.Backward(c.leaders[stream]) {
		if slices.ContainsFunc(c.troubles[cause], func(e nodeEvent) bool { return e.node == arrival.node && e.at >= since }) {
			return true
		}
		if arrival.at < since {
			break
		}
	}
	return false
}

// locateLeaders keeps recording which node each leader is on, until ctx ends.
func (r *Run) locateLeaders(ctx context.Context, conn *pgx.Conn) {
	defer rig.HangUp(conn)
	for ; ctx.Err() == nil; backoff.Sleep(ctx, r.Lease/5) {
		var stream, node string
		rows, _ := conn.Query(ctx, "SELECT stream, node FROM walle.writers WHERE node IS NOT NULL")
		_, _ = pgx.ForEachRow(rows, []any{&stream, &node}, func() error { // a leader that is not found has no excuse
			if !strings.HasPrefix(stream, plainPrefix) {
				r.comparison.noteLeader(stream, node, r.Now())
			}
			return nil
		})
	}
}

// plainLoop is a minimal leader that only claims and renews, as in docs/guide/leader.md. It serves as a baseline: if it
// keeps its lease on a node, the real clients on that node have to keep theirs too.
type plainLoop struct {
	run    *Run
	node   *rig.Node
	stream string
	conn   *pgx.Conn
}

func (l *plainLoop) claim(ctx context.Context) (err error) {
	if l.conn, err = l.run.Site.Connect(ctx, l.node.URL(), nil); err != nil {
		return err
	}
	return rig.Exec(
		fmt.Sprintf("CREATE STREAM IF NOT EXISTS %s WITH (lease = '%dms')", l.stream, l.run.Lease.Milliseconds()),
		"CLAIM STREAM "+l.stream+" WITH (renew = 'client')")(ctx, l.conn)
}

// renew keeps renewing the lease, and records each lapse and each close call. The node's other leaders may lose their
// leases before this loop does: their last renewal may be older by a tenth of the lease, and a renewal that is queued
// behind an append waits for another twentieth. So the loop records a lapse that much before its own lease runs out.
func (l *plainLoop) renew(ctx context.Context) {
	defer rig.HangUp(l.conn)
	r, timers := l.run, make(map[time.Duration]*time.Timer) // keyed by how early each timer fires
	for cause, early := range map[string]time.Duration{plainLapse: r.Lease/10 + r.Lease/20, closeCall: r.Lease/10 + r.Lease/4} {
		timers[early] = time.AfterFunc(r.Lease*3/4-early, func() {
			r.Say("%s: %s", l.stream, cause)
			r.comparison.noteTrouble(cause, l.node.Name, r.Now())
		})
		defer timers[early].Stop()
	}
	for ; ctx.Err() == nil; backoff.Sleep(ctx, r.Lease/10) {
		asked, validMS := time.Now(), int64(0)
		if l.conn.QueryRow(ctx, "RENEW STREAM "+l.stream).Scan(nil, nil, nil, nil, nil, &validMS) != nil {
			continue
		}
		r.Time("a plain RENEW", time.Since(asked))
		for early, timer := range timers {
			timer.Reset(time.Duration(validMS)*time.Millisecond - time.Since(asked) - early)
		}
	}
}
