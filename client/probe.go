package client

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/pghost"
)

// Leaving a node is expensive: a claim needs several round trips and syncs on the next node. That pays off if only one
// node is frozen. If all nodes stall, it turns a slow renewal into a lost lease. So a connection leaves a silent node
// before its patience (see watchdog) has run out only if there is a witness, a node that answers two probes while the
// silent node answers none:
//
//	own node    ── silence ──┤ probe ································┤ frozen
//	a witness                    ├ probe ┤── steadyFor ──├ probe ┤

// steadyFor is the pause between a witness's two probes. A container that is throttled by its CPU quota runs for at
// most 100 ms at a time. steadyFor is longer, so one such burst cannot answer both probes.
const steadyFor = 120 * time.Millisecond

type dialer = func(context.Context) (net.Conn, error)

// probe returns errFrozen if the node does not answer on a second connection, and a witness does. Each answer of a
// witness has to come within the timeout.
func (c *conn) probe(ctx context.Context, timeout time.Duration) error {
	began, signs := time.Now(), c.signsOfLife.Load()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	witnessed := make(chan bool, 1)
	go func() {
		defer cancel()
		// The delay lets a healthy node answer before any witness is asked.
		witnessed <- sleep(ctx, timeout/8) && c.client.hasWitness(ctx, timeout)
		sleep(ctx, timeout-time.Since(began))
	}()
	silent := pghost.Frozen(ctx, c.redial) || ctx.Err() != nil
	cancel()
	switch {
	case !silent || c.signsOfLife.Load() != signs:
		c.signsOfLife.Add(1)
	case <-witnessed:
		return errFrozen
	}
	c.client.stalls.note(min(time.Since(began), maxStall))
	return nil
}

// maxStall limits how far stalls postpone the next probe.
const maxStall = time.Second

// hasWitness probes all addresses of all hosts. That includes the silent address, because it may belong to a load
// balancer.
func (c *Client) hasWitness(ctx context.Context, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*timeout+steadyFor)
	defer cancel()
	var found atomic.Bool
	var probing sync.WaitGroup
	for _, host := range c.hosts {
		probing.Go(func() {
			for _, dial := range dialers(ctx, host) {
				probing.Go(func() {
					if answers(ctx, dial, timeout) && sleep(ctx, steadyFor) && answers(ctx, dial, timeout) {
						found.Store(true)
						cancel()
					}
				})
			}
		})
	}
	probing.Wait()
	return found.Load()
}

func answers(ctx context.Context, dial dialer, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return pghost.Probe(ctx, dial) == nil
}

// dialers returns a dialer for each address of a host.
func dialers(ctx context.Context, host *pgconn.Config) (all []dialer) {
	names := []string{host.Host}
	if network, _ := pgconn.NetworkAddress(host.Host, host.Port); network != "unix" {
		names, _ = host.LookupFunc(ctx, host.Host) // a host that cannot be found is no witness
	}
	for _, name := range names {
		network, address := pgconn.NetworkAddress(name, host.Port)
		if _, _, err := net.SplitHostPort(name); err == nil { // a LookupFunc may return ports too
			address = name
		}
		all = append(all, func(ctx context.Context) (net.Conn, error) { return host.DialFunc(ctx, network, address) })
	}
	return all
}
