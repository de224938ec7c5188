// Command neighbours measures how one role's load, called a neighbour, affects the appends of another role's leader.
//
//	go build -o walle ./cmd/walle && go run ./tools/neighbours -walle ./walle [NEIGHBOUR…]
//
// The leader has a lease of 2 s, renews it itself, and makes 100 small appends a second. Each neighbour runs twice:
// against the leader's node, and as a control against an unrelated cluster on the same machine. Both runs load the
// machine's processors and disk, so the difference shows only the effect of sharing a node. The exit code is 1 if a
// target is missed.
//
// It has no tests. To check that it builds: go test ./tools/neighbours
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/tools/contest"
)

func main() {
	var o options
	flag.StringVar(&o.program, "walle", "walle", "the `program`")
	flag.IntVar(&o.nodes, "nodes", 3, "how many nodes each of the two clusters has")
	flag.StringVar(&o.data, "data", "", "`directory` for the data, which are deleted in the end (default: a temporary one)")
	flag.DurationVar(&o.length, "time", 8*time.Second, "how long to measure beside each neighbour, and beside its control")
	flag.StringVar(&o.address, "as-neighbour-of", "", "only run a neighbour against the node at this `address`, as the tool's own child processes do")
	flag.Parse()
	contest.Main(o.run)
}

type options struct {
	program, data, address string
	nodes                  int
	length                 time.Duration
}

func (o options) run(ctx context.Context) (err error) {
	chosen, err := choose(flag.Args())
	if err != nil {
		return err
	}
	if o.address != "" {
		c := newCluster(o.program, o.data)
		c.Nodes = []*launch.Node{{SQL: o.address}}
		return chosen[0].run(ctx, c)
	}
	dir, err := os.MkdirTemp(o.data, "neighbours")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	own, unrelated := newCluster(o.program, filepath.Join(dir, "own")), newCluster(o.program, filepath.Join(dir, "unrelated"))
	for _, c := range []*cluster{own, unrelated} {
		defer c.Close()
		if err := c.start(ctx, o.nodes); err != nil {
			return err
		}
	}
	return o.compare(ctx, chosen, own, unrelated)
}

// choose returns the neighbours with the given names, or all neighbours if there are no names.
func choose(names []string) (chosen []neighbour, err error) {
	var known []string
	for _, n := range neighbours {
		known = append(known, n.name)
		if len(names) == 0 || slices.Contains(names, n.name) {
			chosen = append(chosen, n)
		}
	}
	if len(chosen) < len(names) {
		return nil, fmt.Errorf("the neighbours are %s", strings.Join(known, ", "))
	}
	return chosen, nil
}

// compare prints a row for each neighbour.
func (o options) compare(ctx context.Context, chosen []neighbour, own, unrelated *cluster) (missed error) {
	fmt.Println("| neighbour | p50, ms (control) | p99, ms (control) | target | lost leases (control) | its rounds (control) |")
	fmt.Println("|---|---|---|---|---|---|")
	for _, n := range chosen {
		control, err := o.measure(ctx, own, n, unrelated)
		if err != nil {
			return fmt.Errorf("the control of %s: %w", n.name, err)
		}
		beside, err := o.measure(ctx, own, n, own)
		if err != nil {
			return fmt.Errorf("%s: %w", n.name, err)
		}
		target := n.target(control.percentile(99))
		fmt.Printf("| %s | %.1f (%.1f) | %.1f (%.1f) | %.0f | %d (%d) | %d (%d) |\n", n.name,
			beside.percentile(50), control.percentile(50), beside.percentile(99), control.percentile(99), target,
			beside.lostLeases, control.lostLeases, beside.rounds, control.rounds)
		if beside.percentile(99) > target || beside.lostLeases > 0 {
			missed = errors.Join(missed, fmt.Errorf("the target is missed beside %s", n.name))
		}
	}
	return missed
}

// measure runs the leader on its cluster, and a neighbour on the same or another one.
func (o options) measure(ctx context.Context, own *cluster, n neighbour, theirs *cluster) (outcome, error) {
	l, err := newLeader(ctx, own)
	if err != nil {
		return outcome{}, err
	}
	defer l.conn.Close(ctx)
	rounds, err := n.runBeside(ctx, theirs, func(ctx context.Context) error { return l.lead(ctx, o.length) })
	l.rounds = rounds
	return l.outcome, errors.Join(err, theirs.settle(ctx))
}
