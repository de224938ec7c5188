package disasters

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig"
)

// A graceful stop must answer every append that it has begun: no writer gets 08007, and each stream has exactly the rows
// that were acknowledged.
func TestRollingRestart_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDrill(t, nil)
	var writers []*pipeliner
	for i, node := range d.cluster.Nodes {
		for k, kind := range []string{
			"STREAM %s (n bigint) WITH (lease = '1s')", "STREAM %s (n bigint) WITH (writers = 'any')", "TABLE %s (n bigint)",
		} {
			w := &pipeliner{drill: d, node: node, stream: fmt.Sprintf("log_%d_%d", i, k), claims: k == 0}
			d.do(rig.Exec(fmt.Sprintf("CREATE "+kind, w.stream)))
			writers = append(writers, w)
		}
	}
	var writing sync.WaitGroup
	ctx, stop := context.WithCancel(d.ctx)
	defer writing.Wait()
	defer stop()
	for _, w := range writers {
		writing.Go(func() { w.run(ctx) })
	}
	rounds := longtest.Or(1, 20)
	for range rounds {
		for _, node := range d.cluster.Nodes {
			for _, w := range writers {
				w.awaitRows()
			}
			start, err := node.Stop()
			d.must(err)
			start()
			d.must(node.Await(d.ctx, func(ctx context.Context) error { return node.Check(ctx, "/readyz?caught_up") }))
		}
	}
	stop()
	writing.Wait()
	for _, w := range writers {
		t.Logf("%s: %d rows in %d rolling restarts", w.stream, w.acknowledged.Load(), rounds)
		d.do(rig.Holds(fmt.Sprintf("SELECT count(*) = %d AND bool_and(n = entry_id) FROM %s", w.acknowledged.Load(), w.stream)))
	}
}

// pipeliner appends 1, 2, 3 and so on to its own stream, on one node. It always has appends in flight, and after a restart
// of its node it sends all rows again that have had no answer.
type pipeliner struct {
	*drill
	node         *rig.Node
	stream       string
	claims       bool
	acknowledged atomic.Int64
}

const inFlight = 16

func (w *pipeliner) run(until context.Context) {
	for ; until.Err() == nil; time.Sleep(100 * time.Millisecond) {
		conn, err := w.site.Connect(w.ctx, w.node.URL(), nil)
		if err != nil {
			continue
		}
		if w.claims {
			_, err = conn.Exec(w.ctx, "CLAIM STREAM "+w.stream)
		}
		if err == nil {
			if err := w.write(until, conn); err != nil && rig.Code(err) != "57P01" {
				w.t.Errorf("%s: %#v", w.stream, err)
			}
		}
		rig.HangUp(conn)
	}
}

// write returns after an error, or with all answers once until has ended.
func (w *pipeliner) write(until context.Context, conn *pgx.Conn) error {
	pipeline := conn.PgConn().StartPipeline(w.ctx)
	defer pipeline.Close()
	for sent := w.acknowledged.Load(); ; w.acknowledged.Add(1) {
		for sent < w.acknowledged.Load()+inFlight && until.Err() == nil {
			sent++
			pipeline.SendQueryParams("INSERT INTO "+w.stream+" (n) VALUES ($1)", [][]byte{fmt.Append(nil, sent)}, nil, nil, nil)
			pipeline.SendPipelineSync()
		}
		if err := pipeline.Flush(); err != nil || sent == w.acknowledged.Load() {
			return err
		}
		for range 2 { // the result, and the Sync
			if _, err := pipeline.GetResults(); err != nil {
				return err
			}
		}
	}
}

func (w *pipeliner) awaitRows() {
	want := w.acknowledged.Load() + 2*inFlight
	w.must(rig.Retry(w.ctx, rig.Patience, func(context.Context) error {
		if w.acknowledged.Load() < want {
			return errors.New(w.stream + " does not grow")
		}
		return nil
	}))
}
