package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/walle-log/walle/internal/launch"
)

// fault is something that happens to a cluster, and how it must show.
type fault struct {
	name   string
	inject func(context.Context, *cluster) error
	flags  []string // of all nodes
	small  bool     // the victim has a small disk of its own

	alert        string   // that names it; "" if none may fire
	consequences []string // other alerts that may fire too
	says         string   // a part of what walle status prints, with NODE for the victim
	exit         int      // of walle status
}

const degraded, down = 3, 4

var faults = []fault{
	{name: "killed-node", inject: kill, alert: "WalleNodeDown", says: "Node NODE is down", exit: degraded},
	{name: "hung-node", inject: freeze, alert: "WalleNodeHung", says: "Node NODE hangs", exit: degraded},
	{name: "slow-disk", inject: slowDisk, alert: "WalleDiskSlow", says: "disk of node NODE is slow", exit: degraded},
	{name: "hung-disk", inject: hangDisk, alert: "WalleDiskHung", says: "disk of node NODE hangs", exit: degraded},
	{name: "full-disk", inject: fillDisk, small: true,
		alert: "WalleDiskFull", says: "disk of node NODE is full", exit: degraded},
	{name: "lost-majority", inject: killTwo, consequences: []string{"WalleNodeDown", "WalleAppendsFail"},
		alert: "WalleNoMajority", says: "The majority is lost", exit: down},
	{name: "two-hung-disks", inject: hangTwoDisks, consequences: []string{"WalleDiskHung", "WalleAppendsFail"},
		alert: "WalleNoMajority", says: "The majority is lost", exit: down},
	{name: "missing-copy", inject: leaveBehind, flags: []string{"--repair-rate", "0.0001"},
		alert: "WalleCopiesMissing", says: "Node NODE is missing a complete copy", exit: degraded},
	{name: "rolling-restart", inject: roll, says: "WELL"},
}

func kill(_ context.Context, c *cluster) error {
	c.victim.Kill()
	return nil
}

func killTwo(ctx context.Context, c *cluster) error {
	c.bystander.Kill()
	return kill(ctx, c)
}

func freeze(_ context.Context, c *cluster) error { return c.victim.Freeze() }

func slowDisk(_ context.Context, c *cluster) error {
	return c.delaySyncs(c.victim, 300*time.Millisecond)
}

func hangDisk(_ context.Context, c *cluster) error { return c.delaySyncs(c.victim, 24*time.Hour) }

func hangTwoDisks(ctx context.Context, c *cluster) error {
	return errors.Join(c.delaySyncs(c.bystander, 24*time.Hour), hangDisk(ctx, c))
}

func (c *cluster) delaySyncs(n *launch.Node, delay time.Duration) error {
	tracer, err := launch.Start(exec.Command("strace", "-f", "-q", "-o", os.DevNull, "-e", "trace=fdatasync,fsync",
		"-e", fmt.Sprintf("inject=fdatasync,fsync:delay_enter=%dms", delay.Milliseconds()), "-p", strconv.Itoa(n.PID()),
	), filepath.Join(c.Dir, "strace.log"))
	if err != nil {
		return err
	}
	c.helpers = append(c.helpers, tracer)
	select {
	case <-tracer.Done():
		return fmt.Errorf("strace cannot attach: %s", launch.Tail(filepath.Join(c.Dir, "strace.log")))
	case <-time.After(time.Second):
		return nil
	}
}

// fillDisk writes a file beside the victim's data that leaves three quarters of its reserve.
func fillDisk(ctx context.Context, c *cluster) error {
	conn, err := c.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	var size int
	err = conn.QueryRow(ctx, "SELECT free_bytes - min_free_bytes / 4 * 3 FROM walle.nodes WHERE name = $1",
		c.victim.Name).Scan(&size)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(c.mounted, "filler"), make([]byte, size), 0o600)
}

// leaveBehind appends while the victim is away. It takes hours to fetch those entries at the fault's --repair-rate.
func leaveBehind(ctx context.Context, c *cluster) error {
	if err := c.victim.End(ctx, syscall.SIGTERM); err != nil {
		return err
	}
	err := c.exec(ctx, "CLAIM STREAM invoices",
		"INSERT INTO invoices (data) SELECT repeat('x', 1000)::bytea FROM generate_series(1, 15000)",
		"RELEASE STREAM invoices")
	return errors.Join(err, c.victim.Start())
}

// downtime is how long each node of a rolling restart is away: 45 s to the rules.
const downtime = 45 * time.Second / speed

func roll(ctx context.Context, c *cluster) error {
	for _, n := range c.Nodes {
		if err := n.End(ctx, syscall.SIGTERM); err != nil {
			return err
		}
		time.Sleep(downtime)
		if err := n.Start(); err != nil {
			return err
		}
		if err := c.awaitCopies(ctx); err != nil {
			return err
		}
	}
	return nil
}
