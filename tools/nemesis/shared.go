package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/nemesis/history"
)

// createShared makes a shared stream with a key, one of plain bytes, and a consumer of each.
func (r *run) createShared(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, judgePatience)
	defer cancel()
	for _, keyed := range []bool{true, false} {
		name, definition := "feed", "WITH ("
		if keyed {
			name, definition = "carts", "(cart text, data bytea) WITH (key = 'cart', "
		}
		s := &stream{Stream: &history.Stream{Name: name, Shared: true}, keyed: keyed, stats: r.stats}
		s.replicas = r.cfg.cluster.nodes
		c := &consumer{Consumer: &history.Consumer{Name: name + "_reader"}, stream: s}
		r.streams, r.consumers = append(r.streams, s), append(r.consumers, c)
		for _, sql := range []string{
			fmt.Sprintf("CREATE STREAM IF NOT EXISTS %s %swriters = 'any', replicas = %d)", name, definition, s.replicas),
			fmt.Sprintf("CREATE CONSUMER IF NOT EXISTS %s ON %s WITH (lease = '%dms')", c.Name, name, lease.Milliseconds()),
		} {
			if err := r.cluster.await(ctx, r.cluster.nodes[0], sql); err != nil {
				return err
			}
		}
	}
	if r.cfg.workers {
		return r.createQueues(ctx)
	}
	return nil
}

// startShared starts a publisher on each node for each shared stream, and the readers of its consumer.
func (r *run) startShared(ctx context.Context, living *sync.WaitGroup) {
	for i, c := range r.consumers {
		random := func(n int) *rand.Rand { return rand.New(rand.NewPCG(r.cfg.seed, uint64(2000+100*i+n))) }
		for _, n := range r.cluster.nodes {
			p := &publisher{run: r, stream: c.stream, who: "publisher at " + n.name, node: n.number, rand: random(n.number)}
			living.Go(func() { p.live(ctx) })
		}
		for j := range competitors {
			k := &competitor{run: r, consumer: c, who: fmt.Sprint("competitor ", j+1), rand: random(50 + j)}
			living.Go(func() { k.live(ctx) })
		}
	}
}

// settleShared renames a shared stream, which cannot be claimed. After that its log does not change any
// more, even if an append that was given up still arrives.
func (r *run) settleShared(ctx context.Context, s *stream) (tail int64, err error) {
	rename := fmt.Sprintf("ALTER STREAM IF EXISTS %[1]s RENAME TO %[1]s_settled", s.Name)
	s.Name += "_settled"
	last := &publisher{run: r, stream: s, who: "last publisher", rand: rand.New(rand.NewPCG(r.cfg.seed, 0))}
	err = r.retry(ctx, func(ctx context.Context) error {
		return r.with(ctx, r.cluster.members()[0], func(conn *pgx.Conn) error {
			if _, err := conn.Exec(ctx, rename); err != nil {
				return err
			}
			// This append waits for those that the sequencer has taken under the old name.
			last.conn, last.patience = conn, calmAtMost
			if err := last.try(ctx, last.newGroup(1), last.statement); err != nil {
				return err
			}
			return conn.QueryRow(ctx, "SELECT max(entry_id) FROM "+s.Name).Scan(&tail)
		})
	})
	return tail, err
}

// readVersions records the key and the version of all entries.
func readVersions(ctx context.Context, conn *pgx.Conn, s *stream) error {
	var id int64
	var row history.Row
	rows, _ := conn.Query(ctx, "SELECT entry_id, cart, version FROM "+s.Name) // ForEachRow returns the error
	_, err := pgx.ForEachRow(rows, []any{&id, &row.Key, &row.Version}, func() error {
		s.ObserveRow(id, row)
		return nil
	})
	return err
}
