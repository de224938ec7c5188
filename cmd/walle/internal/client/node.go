package client

import (
	"cmp"
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/pghost"
)

// NodeColumns are the columns of walle.nodes that make a Node.
const NodeColumns = "name, node_id, sql_addr"

// Node is a node on which a command needs a session.
type Node struct{ Name, ID, Addr string }

// Route opens a session at one address.
type Route func(context.Context) (*pgx.Conn, error)

// Reach opens a session on exactly this node. It also returns the route that worked.
//
// It first tries the address that the node announces. That address may be valid only inside a container, may belong to
// a load balancer, or may have passed to another node. So Reach then tries the hosts of cfg. If all fail, it returns
// the error of the announced address.
func (n Node) Reach(ctx context.Context, cfg *pgx.ConnConfig) (*pgx.Conn, Route, error) {
	routes := []Route{func(ctx context.Context) (*pgx.Conn, error) { return ConnectTo(ctx, cfg, n.Addr) }}
	for i, host := range pghost.List(&cfg.Config) {
		if host.Addr() != n.Addr {
			one := cfg.Copy()
			pghost.Keep(&one.Config, i)
			routes = append(routes, func(ctx context.Context) (*pgx.Conn, error) { return Connect(ctx, one) })
		}
	}
	var first error
	for _, route := range routes {
		conn, err := route(ctx)
		if err == nil {
			if err = n.confirm(ctx, conn); err == nil {
				return conn, route, nil
			}
			conn.Close(context.WithoutCancel(ctx))
		}
		first = cmp.Or(first, err)
	}
	return nil, nil, fmt.Errorf("%w. No host of --dsn leads to it either: add one that does, or give each node an "+
		"--advertise-sql that works from here", first)
}

// confirm returns an error unless the session of conn is on the node.
func (n Node) confirm(ctx context.Context, conn *pgx.Conn) error {
	found, err := NodeOf(ctx, conn)
	if err == nil && found.ID != n.ID {
		err = fmt.Errorf("another node, %q, answers at %s", found.Name, n.Addr)
	}
	return err
}

// NodeOf returns the node that has the session of conn.
func NodeOf(ctx context.Context, conn *pgx.Conn) (Node, error) {
	rows, _ := conn.Query(ctx, "SELECT "+NodeColumns+" FROM walle.nodes WHERE name = current_setting('walle.node')")
	return pgx.CollectOneRow(rows, pgx.RowToStructByPos[Node])
}
