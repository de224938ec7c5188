// Command patroni measures walle postgres beside Patroni with etcd, in turns. Each has three hosts with a server and a
// node for its consensus, and the shortest timeouts that make sense for it. Patroni runs in strict synchronous
// mode. It needs Linux, and Debian's packages patroni, python3-etcd, etcd-server and postgresql.
//
//	go run ./tools/patroni -walle ./walle
//
// A rate is the median of the rounds. The hosts are on loopback, unless -round-trip delays all packets between them, which
// needs root. pgbench runs on the primary's host, and each manager is given the node on its own.
package main

import (
	"context"
	"errors"
	"flag"
	"os"
	"os/exec"
	"time"

	"github.com/walle-log/walle/tools/contest"
	"github.com/walle-log/walle/tools/rig"
	"github.com/walle-log/walle/tools/rig/network"
)

type config struct {
	walle           string
	duration, lease time.Duration
	roundTrip       time.Duration
	rounds, scale   int
	rows            int
	faults, brief   bool
}

func main() {
	var cfg config
	flag.StringVar(&cfg.walle, "walle", "walle", "the `program`")
	flag.DurationVar(&cfg.duration, "duration", 15*time.Second, "of each run of pgbench")
	flag.DurationVar(&cfg.lease, "lease", 2*time.Second, "of walle postgres")
	flag.DurationVar(&cfg.roundTrip, "round-trip", 0, "between any two hosts")
	flag.IntVar(&cfg.rounds, "rounds", 3, "how often each rate is measured")
	flag.IntVar(&cfg.scale, "scale", 16, "of pgbench")
	flag.IntVar(&cfg.rows, "rows", 3_000_000, "of the bulk load")
	flag.BoolVar(&cfg.faults, "faults", true, "also measure failovers")
	flag.BoolVar(&cfg.brief, "brief", false, "measure only pgbench with one standby")
	flag.Parse()
	if flag.NArg() > 0 || cfg.rounds < 1 || cfg.duration < time.Second || cfg.roundTrip < 0 {
		flag.Usage()
		os.Exit(2)
	}
	contest.Main(func(ctx context.Context) error {
		w, err := cfg.openNetwork()
		if err != nil {
			return err
		}
		return rig.UseNetwork(ctx, "", w, cfg.run)
	})
}

// openNetwork returns nil for loopback.
func (cfg config) openNetwork() (*network.Network, error) {
	if cfg.roundTrip == 0 {
		return nil, nil
	}
	return network.Open(2*count, func(_, _ int) time.Duration { return cfg.roundTrip / 2 })
}

func (cfg config) run(ctx context.Context, machine *rig.Site) (err error) {
	if cfg.walle, err = exec.LookPath(cfg.walle); err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	table := &contest.Table{Entrants: []string{"walle", "patroni"}, Progress: os.Stderr}
	var sites []*site
	for i, m := range []manager{new(walle), new(patroni)} {
		s := &site{config: cfg, name: table.Entrants[i], manager: m, machine: machine, table: table, ctx: ctx, fail: fail}
		if err := s.open(); err != nil {
			return err
		}
		sites = append(sites, s)
	}
	inTurns := func(rounds int, step func(*site)) {
		for round := 0; round < rounds && ctx.Err() == nil; round++ {
			for _, s := range contest.Turns(round, sites) {
				step(s)
			}
		}
	}
	inTurns(1, (*site).setUp)
	inTurns(cfg.rounds, func(s *site) { s.rate("pgbench, 16 clients, one standby", s.pgbench) })
	if !cfg.brief {
		inTurns(cfg.rounds, func(s *site) { s.rate("rows of a bulk load, one standby", s.load) })
		inTurns(1, (*site).measureAlone)
	}
	if cfg.faults && !cfg.brief {
		inTurns(1, (*site).measureFaults)
	}
	return errors.Join(context.Cause(ctx), table.Write(os.Stdout))
}
