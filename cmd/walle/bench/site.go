package bench

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/internal/client"
)

// site is the cluster under load. It closes the sessions that it opened, and drops the
// streams that it created.
type site struct {
	cfg    *pgx.ConnConfig
	demo   *demo                // nil if the cluster is not a demo
	nodes  []client.Node        // the first is the one that answered
	routes map[int]client.Route // to the nodes that have been reached
	stream string               // the stream of --stream; "" if there is none
	run    string               // random, to distinguish the streams of this run from those of others
	peak   map[sizes]float64
	filled map[string]string // streams for reading, by their content
	made   []string          // streams to drop at the end
	open   []*pgx.Conn
	pipes  []net.Conn // connections taken from sessions
}

// openSite connects to the first node that answers, and asks it for the others.
func openSite(ctx context.Context, cluster client.Flags, stream string, d *demo) (*site, error) {
	cfg, err := cluster.Config(nil)
	if err != nil {
		return nil, err
	}
	cfg.DialFunc = new(net.Dialer).DialContext // probes for frozen nodes would be part of the measurement
	s := &site{cfg: cfg, demo: d, stream: stream, peak: map[sizes]float64{}, filled: map[string]string{}}
	s.routes = make(map[int]client.Route)
	id := make([]byte, 4)
	_, _ = rand.Read(id) // it never fails
	s.run = hex.EncodeToString(id)
	conn, err := client.Connect(ctx, cfg)
	if err != nil {
		return nil, fmt.Errorf("%w\nstart a cluster with \"walle demo\", name one with --dsn, or give --demo", err)
	}
	defer conn.Close(ctx)
	rows, _ := conn.Query(ctx, `SELECT `+client.NodeColumns+` FROM walle.nodes WHERE alive AND sql_addr <> ''
		ORDER BY CASE WHEN name = current_setting('walle.node') THEN 0 ELSE 1 END, name`)
	if s.nodes, err = pgx.CollectRows(rows, pgx.RowToStructByPos[client.Node]); err != nil {
		return nil, fmt.Errorf("list the nodes: %w", err)
	}
	if len(s.nodes) == 0 {
		return nil, errors.New("no node has said yet where clients reach it")
	}
	return s, nil
}

// addresses returns the addresses that the nodes announce for clients.
func (s *site) addresses() (list []string) {
	for _, n := range s.nodes {
		list = append(list, n.Addr)
	}
	return list
}

// connect opens a session on a node. Numbers beyond the last node wrap around.
func (s *site) connect(ctx context.Context, node int) (conn *pgx.Conn, err error) {
	node %= len(s.nodes)
	if route := s.routes[node]; route != nil {
		conn, err = route(ctx)
	} else {
		conn, s.routes[node], err = s.nodes[node].Reach(ctx, s.cfg)
	}
	if err != nil {
		return nil, fmt.Errorf("node %s: %w", s.nodes[node].Name, err)
	}
	s.open = append(s.open, conn)
	return conn, nil
}

// hijack takes over the connection of a session that has prepared its statements.
func (s *site) hijack(ctx context.Context, conn *pgx.Conn) (net.Conn, error) {
	// After a slow write, pgx reads in the background, and would take the next answer.
	if err := conn.PgConn().SyncConn(ctx); err != nil {
		return nil, err
	}
	h, err := conn.PgConn().Hijack()
	if err != nil {
		return nil, err
	}
	s.pipes = append(s.pipes, h.Conn)
	return h.Conn, nil
}

// newStream creates a stream that is dropped at the end.
func (s *site) newStream(ctx context.Context, conn *pgx.Conn) (string, error) {
	return s.newStreamAs(ctx, conn, "")
}

// newStreamAs is newStream with columns or options.
func (s *site) newStreamAs(ctx context.Context, conn *pgx.Conn, definition string) (string, error) {
	name := fmt.Sprintf("bench_%s_%d", s.run, len(s.made)+1)
	s.made = append(s.made, name) // even if the outcome is unknown
	_, err := conn.Exec(ctx, "CREATE STREAM "+name+" "+definition)
	return name, err
}

// claimed returns a claimed stream: the one of --stream, or a new one.
func (s *site) claimed(ctx context.Context, conn *pgx.Conn) (name string, err error) {
	if s.stream != "" {
		name = pgx.Identifier{s.stream}.Sanitize()
	} else if name, err = s.newStream(ctx, conn); err != nil {
		return "", err
	}
	return name, claimStream(ctx, conn, name)
}

func claimStream(ctx context.Context, conn *pgx.Conn, name string) error {
	_, err := conn.Exec(ctx, "CLAIM STREAM "+name+" NOWAIT WITH (writer = 'walle bench')")
	return err
}

// settle closes the sessions that a load has opened. It closes them cleanly, which
// releases their claims.
func (s *site) settle() {
	ctx, cancel := context.WithTimeout(context.Background(), client.Timeout)
	defer cancel()
	for _, conn := range s.pipes {
		terminate(conn)
	}
	for _, conn := range s.open {
		_ = conn.Close(ctx)
	}
	s.pipes, s.open = nil, nil
}

// terminate closes the session of a pipe cleanly. A connection that is broken or closed needs nothing more.
func terminate(conn net.Conn) {
	_ = conn.SetDeadline(time.Now().Add(client.Timeout))
	_, _ = conn.Write([]byte{'X', 0, 0, 0, 4})
	_ = conn.Close()
}

// drop drops a stream of this run. It uses FORCE, because a session that did not end cleanly leaves a lease behind.
func (s *site) drop(ctx context.Context, conn *pgx.Conn, name string) error {
	_, err := conn.Exec(ctx, "DROP STREAM IF EXISTS "+name+" CASCADE FORCE")
	return err
}

// dropTime limits the time for dropping the streams.
const dropTime = 30 * time.Second

// cleanUp drops the streams that were created, or removes the demo.
func (s *site) cleanUp(keep bool) error {
	s.settle()
	if s.demo != nil {
		return s.demo.close()
	}
	if keep || len(s.made) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), dropTime)
	defer cancel()
	defer s.settle()
	var errs []error
	for node := range s.nodes {
		conn, err := s.connect(ctx, node)
		for len(s.made) > 0 && err == nil {
			if err = s.drop(ctx, conn, s.made[0]); err == nil {
				s.made = s.made[1:]
			}
		}
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return fmt.Errorf("%d streams are left, from %s on: %w", len(s.made), s.made[0], errors.Join(errs...))
}
