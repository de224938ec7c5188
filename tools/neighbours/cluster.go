package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/tools/contest"
)

// These are the three roles, and the password that they share.
const superuser, leaderRole, neighbourRole, password = "walle", "payments", "reports", "secret"

// cluster runs on loopback with TLS, because without TLS all clients act as one role. Clients use its first node.
type cluster struct{ launch.Cluster }

func newCluster(program, dir string) *cluster {
	return &cluster{launch.Cluster{Program: program, Dir: dir}}
}

func (c *cluster) start(ctx context.Context, nodes int) error {
	secret := filepath.Join(c.Dir, "password")
	certs := filepath.Join(c.Dir, "certs")
	err := errors.Join(os.Mkdir(c.Dir, 0o700), os.WriteFile(secret, []byte(password), 0o600), c.walle(ctx, "cert", "ca", "--dir", certs))
	for i := range nodes {
		err = errors.Join(err, c.walle(ctx, "cert", "node", fmt.Sprint("n", i+1), "127.0.0.1", "--dir", certs))
	}
	if err != nil {
		return err
	}
	if err := c.Found(nodes, func(_ int, n *launch.Node) { n.Flags = append(n.Flags, "--certs", certs, "--password-file", secret) }); err != nil {
		return err
	}
	if err := c.await(ctx, "SELECT bool_and(status = 'well') FROM walle.health"); err != nil {
		return err
	}
	return c.fill(ctx)
}

func (c *cluster) fill(ctx context.Context) error {
	for _, role := range []string{leaderRole, neighbourRole} {
		if err := c.exec(ctx, superuser, "CREATE USER "+role+" PASSWORD '"+password+"'", "GRANT CREATE ON SCHEMA public TO "+role); err != nil {
			return err
		}
	}
	const history = "INSERT INTO history SELECT n, md5(random()::text) || repeat('x', 100) FROM generate_series(1, 60000) n"
	return errors.Join(
		c.exec(ctx, leaderRole, "CREATE STREAM ledger WITH (lease = '2s')"),
		c.exec(ctx, neighbourRole, "CREATE STREAM bulk",
			"CREATE STREAM sales (customer int, amount numeric) WITH (writers = 'any')",
			"INSERT INTO sales SELECT n % 2, n / 7.0 FROM generate_series(1, 5000) n",
			"CREATE STREAM history (n int, note text) WITH (writers = 'any')", history, history, history, history, history))
}

// settle waits until the neighbour has left, and all replicas have its entries.
func (c *cluster) settle(ctx context.Context) error {
	return c.await(ctx, `SELECT count(pg_terminate_backend(pid)) = 0 AND (SELECT bool_and(status = 'well') FROM walle.health)
		FROM walle.sessions WHERE user_name = '`+neighbourRole+"'")
}

func (c *cluster) await(ctx context.Context, condition string) error {
	return contest.Poll(ctx, time.Minute, func(ctx context.Context) error {
		return c.exec(ctx, superuser, "SELECT 1 / ("+condition+")::int")
	})
}

func (c *cluster) url(role string) string {
	return fmt.Sprintf("postgres://%s:%s@%s/walle?sslmode=require", role, password, c.Nodes[0].SQL)
}

// exec runs statements in a new session.
func (c *cluster) exec(ctx context.Context, role string, statements ...string) error {
	conn, err := pgx.Connect(ctx, c.url(role))
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for _, text := range statements {
		if _, err := conn.Exec(ctx, text); err != nil {
			return fmt.Errorf("%s: %w", text, err)
		}
	}
	return nil
}

func (c *cluster) walle(ctx context.Context, args ...string) error {
	if out, err := exec.CommandContext(ctx, c.Program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("walle %s: %w: %s", args[0], err, out)
	}
	return nil
}
