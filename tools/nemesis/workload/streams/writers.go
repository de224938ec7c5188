package streams

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/nemesis/history"
)

// Writers is a workload with several streams, each of which has an owner and a rival. One more stream is handed from
// node to node, as in a relay race (see relay). Every second stream is trimmed. In a cluster of five nodes, every
// second pair of streams has only three replicas.
type Writers struct {
	set
	Streams int
}

// Prepare creates the streams.
func (w *Writers) Prepare(ctx context.Context, r *campaign.Run) error {
	w.run, w.recoverable = run{r}, true
	for i := range w.Streams {
		s := &stream{Stream: &history.Stream{Name: fmt.Sprint("s", i+1)}, replicas: r.Nodes.Nodes, trims: i%2 == 1}
		if i%4 >= 2 {
			s.replicas = 3
		}
		w.addRivals(s)
		if err := w.create(ctx, s, []string{bySize, byAge, byAge}[i%3]); err != nil {
			return err
		}
	}
	relayed := &stream{Stream: &history.Stream{Name: "relay"}, replicas: r.Nodes.Nodes}
	for _, n := range r.Cluster.Machines() {
		p := w.run.newProgram(relayed, "runner at "+n.Name)
		p.node, w.clients = n, append(w.clients, p.relay, p.belief.serve)
	}
	return w.create(ctx, relayed, byAge)
}

// addRivals gives a stream an owner, and a rival that takes it now and then.
func (w *set) addRivals(s *stream) {
	owner, rival := w.run.newProgram(s, "owner of "+s.Name), w.run.newProgram(s, "rival of "+s.Name)
	rival.rival = true
	w.clients = append(w.clients, owner.live, owner.belief.serve, rival.live, rival.belief.serve)
}

// relay takes the stream whenever another program releases it, uses it, and releases it at
// once, always on the same node, until ctx ends. With one program on each node, the stream is
// handed over as fast as the cluster can.
func (p *program) relay(ctx context.Context) {
	defer p.belief.close()
	p.mode = "WAIT"
	for ctx.Err() == nil {
		conn, err := p.run.openAt(ctx, p.node, standby)
		if err != nil {
			backoff.Sleep(ctx, 20*time.Millisecond)
			continue
		}
		for err == nil && ctx.Err() == nil {
			err = p.turn(ctx, conn)
		}
		p.hangUp(conn)
	}
}

// turn claims, uses and releases the stream once. Sometimes no other program waits for the
// release, and the next claim comes after it.
func (p *program) turn(ctx context.Context, conn *pgx.Conn) error {
	p.run.Rest(ctx, 1)
	called := p.run.Now()
	if err := p.claim(ctx, conn, campaign.RecoveryLimit); err != nil {
		if p.run.Now()-called > campaign.RecoveryLimit {
			p.stream.Complain("%s waited in CLAIM for %v", p.who, campaign.RecoveryLimit)
		}
		return err
	}
	claimed := p.run.Now()
	released := time.Duration(p.stream.released.Swap(0))
	if err := cmp.Or(p.catchUp(ctx, conn), p.settle(ctx, conn)); err != nil {
		return err
	}
	read := p.run.Now()
	if err := p.append(ctx, conn, 1, p.statement); err != nil {
		return err
	}
	if appended := p.run.Now(); released != 0 {
		p.run.Time("hand-over: the next claim", claimed-max(called, released))
		p.run.Time("hand-over: its first read", read-claimed)
		p.run.Time("hand-over: its first append", appended-read)
	}
	p.stream.released.Store(int64(p.run.Now()))
	return p.release(ctx, conn)
}
