// Command patroni measures walle postgres beside Patroni with etcd, one after the other, on loopback. Each has three
// nodes for its consensus, and the shortest timeouts that make sense for it. Patroni runs in strict synchronous mode.
// It needs Linux, and Debian's packages patroni, python3-etcd, etcd-server and postgresql.
//
//	go run ./tools/patroni -walle ./walle
//
// It prints a table in Markdown. A rate is the median of the rounds.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"
)

type config struct {
	walle           string
	duration, lease time.Duration
	rounds, scale   int
	rows            int
	faults          bool
}

func main() {
	var cfg config
	flag.StringVar(&cfg.walle, "walle", "walle", "the `program`")
	flag.DurationVar(&cfg.duration, "duration", 15*time.Second, "of each run of pgbench")
	flag.DurationVar(&cfg.lease, "lease", 2*time.Second, "of walle postgres")
	flag.IntVar(&cfg.rounds, "rounds", 3, "how often each rate is measured")
	flag.IntVar(&cfg.scale, "scale", 16, "of pgbench")
	flag.IntVar(&cfg.rows, "rows", 3_000_000, "of the bulk load")
	flag.BoolVar(&cfg.faults, "faults", true, "also measure failovers")
	flag.Parse()
	if flag.NArg() > 0 || cfg.rounds < 1 || cfg.duration < time.Second {
		flag.Usage()
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := run(ctx, cfg); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, cfg config) (err error) {
	if cfg.walle, err = exec.LookPath(cfg.walle); err != nil {
		return err
	}
	var columns [2][]figure
	for i, m := range []manager{new(walle), new(patroni)} {
		s, err := openSite(ctx, cfg, m)
		if err != nil {
			return err
		}
		if err := errors.Join(s.measure(), s.close()); err != nil {
			return fmt.Errorf("%w\nthe logs are in %s", err, s.Dir)
		}
		if err := os.RemoveAll(s.Dir); err != nil {
			return err
		}
		columns[i] = s.figures
	}
	fmt.Println("| | `walle postgres` | Patroni |\n|---|---|---|")
	for i, f := range columns[0] {
		fmt.Printf("| %s | %s | %s |\n", f.what, f.value, columns[1][i].value)
	}
	return nil
}
