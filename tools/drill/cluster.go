package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/launch"
)

// cluster is three nodes, and a program that appends to them.
type cluster struct {
	launch.Cluster
	victim, bystander *launch.Node // chosen at random; a fault of two nodes also hits the bystander
	mounted           string       // the victim's small disk, if it has one
	helpers           []*launch.Process

	stopWriter context.CancelFunc
	writing    sync.WaitGroup
}

// startCluster returns a cluster that is well. The caller must close it, also after an error.
func startCluster(ctx context.Context, program string, f fault) (c *cluster, err error) {
	c = &cluster{Cluster: launch.Cluster{Program: program}, stopWriter: func() {}}
	if c.Dir, err = os.MkdirTemp("", "drill"); err != nil {
		return c, err
	}
	nodes, err := c.Add(3)
	if err != nil {
		return c, err
	}
	order := rand.Perm(len(nodes))
	c.victim, c.bystander = nodes[order[0]], nodes[order[1]]
	if f.small {
		err = c.mountSmallDisk()
	}
	for _, n := range nodes {
		n.Flags = append(launch.FoundFlags(nodes), f.flags...)
		if err == nil {
			err = n.Start()
		}
	}
	if err == nil {
		err = c.awaitCopies(ctx)
	}
	if err == nil {
		err = c.exec(ctx, "CREATE STREAM orders WITH (metrics = true)", "CREATE STREAM invoices")
	}
	if err == nil {
		err = c.startWriter(ctx)
	}
	return c, err
}

func (c *cluster) mountSmallDisk() error {
	dir := filepath.Join(c.Dir, "disk")
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=128m", "tmpfs", dir).CombinedOutput(); err != nil {
		return fmt.Errorf("mount a small disk: %w: %s", err, out)
	}
	c.mounted, c.victim.Data = dir, filepath.Join(dir, c.victim.Name)
	return nil
}

func (c *cluster) close() (err error) {
	c.stopWriter()
	for _, p := range c.helpers { // first, because a process does not end while strace holds a thread
		p.Kill()
	}
	err = c.Close()
	c.writing.Wait()
	if c.mounted != "" {
		err = errors.Join(err, exec.Command("umount", c.mounted).Run())
	}
	return errors.Join(err, os.RemoveAll(c.Dir))
}

func (c *cluster) dsn() string { return "postgres://walle@" + launch.Hosts(c.Nodes) + "/walle" }

func (c *cluster) connect(ctx context.Context) (*pgx.Conn, error) { return pgx.Connect(ctx, c.dsn()) }

func (c *cluster) exec(ctx context.Context, statements ...string) error {
	conn, err := c.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for _, statement := range statements {
		if _, err := conn.Exec(ctx, statement); err != nil {
			return fmt.Errorf("%s: %w", statement, err)
		}
	}
	return nil
}

// status runs walle status, and returns its output and its exit code.
func (c *cluster) status(ctx context.Context, flags ...string) (said string, code int) {
	cmd := exec.CommandContext(ctx, c.Program, append([]string{"status", "--dsn", c.dsn()}, flags...)...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		return err.Error(), -1
	}
	return string(out), cmd.ProcessState.ExitCode()
}

func (c *cluster) awaitCopies(ctx context.Context) error {
	if said, code := c.status(ctx, "--wait", "--timeout", "1m"); code != 0 {
		return fmt.Errorf("walle status --wait exits with %d:\n%s", code, said)
	}
	return nil
}

// startWriter appends ten entries a second, through whichever node works.
func (c *cluster) startWriter(ctx context.Context) error {
	writer, err := client.New(c.dsn())
	if err != nil {
		return err
	}
	ctx, c.stopWriter = context.WithCancel(ctx)
	c.writing.Go(func() {
		defer writer.Close()
		for ; ctx.Err() == nil; backoff.Sleep(ctx, time.Second) {
			claim, err := writer.Campaign(ctx, "orders", client.Options{Name: "shop"})
			for ; err == nil; backoff.Sleep(ctx, 100*time.Millisecond) {
				if _, err = claim.Append(ctx, []byte(`{"item": "apples"}`)); err != nil {
					_ = claim.Resign(ctx) // or its lease expires
				}
			}
		}
	})
	return nil
}
