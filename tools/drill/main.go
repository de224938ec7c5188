// Command drill breaks real clusters, and checks that a real Prometheus and walle status name each fault.
//
//	go run ./tools/drill -walle ./walle                    all faults, and a rolling restart
//	go run ./tools/drill -walle ./walle hung-disk          only some
//	go run ./tools/drill -walle ./walle -hold [FAULT]      one fault, secret unless named, until Ctrl-C
//
// It runs on Linux from the root of the repository, and needs prometheus, strace for slow and hung disks, and root for
// a full one. The rules run ten times as fast as in production.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/walle-log/walle/internal/backoff"
)

func main() {
	program := flag.String("walle", "./walle", "the `program` to run")
	rules := flag.String("rules", "deploy/prometheus/alerts.yml", "the `file` of the alert rules")
	hold := flag.Bool("hold", false, "keep one fault until Ctrl-C, and only then say which it was")
	flag.Parse()
	slog.SetDefault(slog.New(slog.DiscardHandler)) // the writer's warnings would give the fault away
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	chosen, err := choose(flag.Args())
	switch {
	case err != nil:
	case *hold:
		err = holdOne(ctx, *program, chosen)
	default:
		for _, f := range chosen {
			if failure := drill(ctx, *program, *rules, f); failure != nil {
				err = errors.Join(err, fmt.Errorf("%s: %w", f.name, failure))
			}
		}
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "drill:", err)
		os.Exit(1)
	}
}

func choose(names []string) (chosen []fault, err error) {
	var known []string
	for _, f := range faults {
		known = append(known, f.name)
		if len(names) == 0 || slices.Contains(names, f.name) {
			chosen = append(chosen, f)
		}
	}
	if len(chosen) < len(names) {
		return nil, fmt.Errorf("the faults are %s", strings.Join(known, ", "))
	}
	return chosen, nil
}

// settleTime is how long a fault may take to show as what it is: a hung disk is a slow one at first.
const settleTime = 10 * time.Second

// holdOne keeps a cluster with one of some faults, for a person to diagnose.
func holdOne(ctx context.Context, program string, among []fault) (err error) {
	among = slices.DeleteFunc(among, func(f fault) bool { return f.alert == "" })
	if len(among) == 0 {
		return errors.New("a rolling restart cannot be held")
	}
	f := among[rand.N(len(among))]
	c, err := startCluster(ctx, program, f)
	defer func() { err = errors.Join(err, c.close()) }()
	if err == nil {
		err = f.inject(ctx, c)
	}
	if err != nil {
		return err
	}
	backoff.Sleep(ctx, settleTime)
	fmt.Printf("Something is wrong with this cluster. Ctrl-C tells you what.\n\n"+
		"    %[1]s status --dsn %[2]s\n    %[1]s console --dsn %[2]s\n", program, c.dsn())
	<-ctx.Done()
	fmt.Printf("\nIt was %s, on %s.\n", f.name, c.victim.Name)
	return nil
}

// drill runs one fault on a cluster of its own.
func drill(ctx context.Context, program, rules string, f fault) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 4*time.Minute)
	defer cancel()
	c, err := startCluster(ctx, program, f)
	defer func() { err = errors.Join(err, c.close()) }()
	if err != nil {
		return err
	}
	p, err := startPrometheus(ctx, c, rules)
	if err == nil {
		err = f.inject(ctx, c)
	}
	if err != nil {
		return err
	}
	began := time.Now()
	fired, err := f.awaitAlert(ctx, c, p)
	if err != nil {
		return err
	}
	fmt.Printf("=== %s on %s: after %v, fired %v\n", f.name, c.victim.Name, time.Since(began).Round(time.Second), fired)
	return f.checkStatus(ctx, c)
}

// quietTime is how long no alert may fire after a rolling restart: the delay of the rules about copies and disks.
const quietTime = 6 * time.Minute / speed

// awaitAlert returns all alerts that have fired by the time that f's own does. None may name another fault.
func (f fault) awaitAlert(ctx context.Context, c *cluster, p *prometheus) (fired []alert, err error) {
	if f.alert == "" {
		backoff.Sleep(ctx, quietTime)
	}
	err = p.Await(ctx, func(ctx context.Context) (err error) {
		backoff.Sleep(ctx, scrapeInterval)
		fired, err = p.fired(ctx)
		if err == nil && f.alert != "" && !slices.ContainsFunc(fired, func(a alert) bool { return a.Name == f.alert }) {
			err = fmt.Errorf("%s has not fired, only %v", f.alert, fired)
		}
		return err
	})
	for _, a := range fired {
		switch {
		case a.Name == f.alert && a.node() != "" && a.node() != c.victim.Name:
			err = errors.Join(err, fmt.Errorf("%v names the wrong node", a))
		case a.Name != f.alert && !slices.Contains(f.consequences, a.Name):
			err = errors.Join(err, fmt.Errorf("%v has fired", a))
		}
	}
	return fired, err
}

func (f fault) checkStatus(ctx context.Context, c *cluster) error {
	began := time.Now()
	said, code := c.status(ctx)
	took := time.Since(began)
	fmt.Printf("walle status: exit code %d after %v\n%s\n", code, took.Round(time.Millisecond), said)
	want := strings.ReplaceAll(f.says, "NODE", c.victim.Name)
	if code != f.exit || !strings.Contains(strings.Join(strings.Fields(said), " "), want) || took > 2*time.Second {
		return fmt.Errorf("walle status must say %q and exit with %d within two seconds", want, f.exit)
	}
	return nil
}
