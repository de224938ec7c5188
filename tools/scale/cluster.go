package main

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/contest"
	"github.com/walle-log/walle/tools/rig"
)

// patience is how long a node may take to become ready.
const patience = 10 * time.Minute

// timeStart reports how long nodes that have just been started take until each serves clients and knows all streams.
func (m *measurement) timeStart(ctx context.Context, what string, nodes ...*rig.Node) error {
	began := time.Now()
	knows := rig.Holds(fmt.Sprintf("SELECT count(*) >= %d FROM pg_class WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace", m.streams))
	for _, n := range nodes {
		if err := contest.Poll(ctx, patience, func(ctx context.Context) error { return n.Do(ctx, knows) }); err != nil {
			return err
		}
	}
	m.tell(what, "%.1f s", time.Since(began).Seconds())
	return nil
}

func connect(ctx context.Context, n *rig.Node) (*pgx.Conn, error) {
	return pgx.Connect(ctx, n.URL()+"&default_query_exec_mode=simple_protocol")
}
