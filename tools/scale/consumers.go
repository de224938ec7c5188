package main

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"
)

// rounds is how often each consumer acknowledges.
const rounds = 5

// measureConsumers measures many consumers of one stream: what they cost without readers, with idle readers, and for
// each ACK. For comparison, the sessions first send the same total number of ACKs with only one consumer each.
func (m *measurement) measureConsumers(ctx context.Context) error {
	var conns []*pgx.Conn
	for s := range sessions {
		conn, err := connect(ctx, m.cluster.Nodes[s%m.nodes])
		if err != nil {
			return err
		}
		defer conn.Close(context.WithoutCancel(ctx))
		conns = append(conns, conn)
	}
	if _, err := conns[0].Exec(ctx, fmt.Sprintf("CREATE STREAM s; CLAIM STREAM s; "+
		"INSERT INTO s (data) SELECT 'x' FROM generate_series(1, %d); RELEASE STREAM s", rounds)); err != nil {
		return err
	}
	c := &consumerSteps{measurement: m, ctx: ctx, conns: conns}
	c.each("", sessions, "CREATE CONSUMER few%d ON s")
	c.each("", sessions, "CLAIM CONSUMER few%d")
	c.run(fmt.Sprintf("ACK, %d consumers", sessions), rounds*m.consumers, func(i int) string {
		return fmt.Sprintf("ACK CONSUMER few%d TO 1", i%sessions)
	})
	before := usageOf(m.cluster)
	c.each("CREATE CONSUMER", m.consumers, "CREATE CONSUMER c%d ON s WITH (hold)")
	c.watch("without readers")
	c.each("CLAIM CONSUMER", m.consumers, "CLAIM CONSUMER c%d")
	c.watch("with idle readers")
	for round := 1; round <= rounds; round++ {
		c.each(fmt.Sprintf("ACK, %d consumers, round %d", m.consumers, round), m.consumers, fmt.Sprintf("ACK CONSUMER c%%d TO %d", round))
	}
	m.tell("memory of all nodes", "%.1f kB a consumer", float64(usageOf(m.cluster).since(before).memory)/1e3/float64(m.consumers))
	c.run("SELECT * FROM walle.consumers", 1, func(int) string { return "SELECT * FROM walle.consumers" })
	c.each("", sessions, "RELEASE CONSUMER few%d")
	c.each("RELEASE CONSUMER", m.consumers, "RELEASE CONSUMER c%d")
	c.run("DROP STREAM … CASCADE", 1, func(int) string { return "DROP STREAM s CASCADE" })
	return c.err
}

// consumerSteps runs the statements of measureConsumers. After its first error, it does nothing more.
type consumerSteps struct {
	*measurement
	ctx   context.Context
	conns []*pgx.Conn
	err   error
}

func (c *consumerSteps) each(what string, n int, format string) {
	c.run(what, n, func(i int) string { return fmt.Sprintf(format, i) })
}

// run executes n statements, spread over the sessions by their numbers. It reports their cost under the given title,
// unless the title is empty.
func (c *consumerSteps) run(what string, n int, statement func(int) string) {
	if c.err != nil {
		return
	}
	before, began := usageOf(c.cluster), time.Now()
	group, ctx := errgroup.WithContext(c.ctx)
	for s, conn := range c.conns {
		group.Go(func() error {
			for i := s; i < n; i += sessions {
				if _, err := conn.Exec(ctx, statement(i)); err != nil {
					return fmt.Errorf("%s: %w", statement(i), err)
				}
			}
			return nil
		})
	}
	if c.err = group.Wait(); c.err == nil && what != "" {
		took, used := time.Since(began), usageOf(c.cluster).since(before)
		c.tell(what, "%d in %.2f s, %.2f ms of processor time each", n, took.Seconds(), ms(used.processor)/float64(n))
	}
}

// watch measures the cluster while no statement runs.
func (c *consumerSteps) watch(what string) {
	before := usageOf(c.cluster)
	if c.err == nil {
		c.err = sleep(c.ctx, c.idle)
	}
	if c.err == nil {
		used := usageOf(c.cluster).since(before)
		c.tell(what+", each node", "%.1f %% of a core", 100*used.processor.Seconds()/c.idle.Seconds()/float64(c.nodes))
	}
}
