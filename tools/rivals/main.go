// Command rivals runs the same loads on WALLE, PostgreSQL, NATS JetStream and Valkey, and prints the ratios.
//
//	go run ./tools/rivals -walle ./walle
//	go run ./tools/rivals -walle ./walle -against postgresql -rounds 5 copy
//	go run ./tools/rivals -walle ./walle -against postgresql -duration 1s -settle 400ms queries statements keys followers
//
// It starts three servers of each system on loopback, and removes them and their data at the end. Each system syncs an
// entry on two servers before it acknowledges it. The systems take turns, and only the ratios within a round count.
// With -twin, a second cluster of the same program takes part. Its ratios would be 1 on a perfect machine, so they show
// how large a difference has to be before it means anything.
//
// SQL sessions with one append in flight use pgx, as applications do. Otherwise the client encodes each protocol itself,
// which costs less than any driver.
//
//	turn      how the systems alternate
//	load      the loads; session: the loop that keeps appends in flight
//	paced     appends at a fixed rate or at random times, for their tail
//	comeback  how long a server that was stopped takes to catch up
//	jobs      the load of workers, and how each system serves it
//	application, reads, followers
//	          what applications send to streams with columns and keys
//	programs  what users do with commands, PostgreSQL's tools and the package for Python
//	walle, postgresql, nats, valkey
//	          how each is started and appended to; sql: the client of the first two
//
// To test it: go test ./tools/rivals
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/tools/contest"
	"github.com/walle-log/walle/tools/rig"
)

type options struct {
	walle, old string
	twin       bool
	python     string
	against    string
	dir        string
	rounds     int
	rate       int
	arrivals   int
	warm       int
	duration   time.Duration
	slice      time.Duration
	settle     time.Duration
	rows, jobs int
	events     int
	lines      int
	missed     int
	followers  int
	loads      []string
}

func main() {
	var o options
	flag.StringVar(&o.walle, "walle", "walle", "the `program` to measure")
	flag.StringVar(&o.old, "old", "", "another walle `program` to show beside it")
	flag.BoolVar(&o.twin, "twin", false, "also compare -walle with itself, to show the noise")
	flag.StringVar(&o.against, "against", "postgresql,valkey,nats", "the other `systems`, if any")
	flag.StringVar(&o.dir, "dir", os.TempDir(), "`directory` for the servers' data, on the disk to measure")
	flag.IntVar(&o.rounds, "rounds", 3, "how often each system runs each load")
	flag.DurationVar(&o.duration, "duration", 3*time.Second, "how long a turn of appends or statements lasts")
	flag.DurationVar(&o.slice, "slice", 200*time.Millisecond, "how long such a turn runs before the next system's continues")
	flag.DurationVar(&o.settle, "settle", time.Second, "the longest wait for an idle machine before a slice, or a turn without slices")
	flag.IntVar(&o.warm, "warm", 300_000, "how many entries of 1 KiB each WALLE cluster gets before the first round")
	flag.IntVar(&o.rate, "rate", 400, "how many appends a second paced makes")
	flag.IntVar(&o.arrivals, "arrivals", 3000, "how many appends a second random makes")
	flag.IntVar(&o.rows, "rows", 500_000, "how many rows a turn of copy writes and scans")
	flag.IntVar(&o.jobs, "jobs", 100_000, "the backlog of a turn of jobs or locks, which ends early if that is done")
	flag.IntVar(&o.events, "events", 1_000_000, "how many rows queries, statements and keys read from")
	flag.IntVar(&o.lines, "lines", 100_000, "how many rows a turn of commands appends or prints")
	flag.IntVar(&o.missed, "missed", 300_000, "how many entries of 1 KiB the server of comeback misses")
	flag.StringVar(&o.python, "python", "python3", "a `program` that has psycopg")
	flag.IntVar(&o.followers, "followers", 1000, "how many sessions follow a key each")
	flag.Usage = func() {
		fmt.Fprintf(os.Stderr, "usage: rivals [flags] [%s]\n", strings.Join(loadNames, "] ["))
		flag.PrintDefaults()
	}
	flag.Parse()
	o.loads = flag.Args()
	contest.Main(func(ctx context.Context) error { return rig.Use(ctx, o.dir, o.run) })
}

// A system is three servers that keep logs.
type system interface {
	// start returns the servers' version once they are ready.
	start(ctx context.Context, s *rig.Site) (version string, err error)
	// open creates a log, and returns sessions that append to it. They are closed when ctx ends. It returns none if the
	// system cannot run such a load.
	open(ctx context.Context, log string, load appends) ([]*session, error)
}

// entrant is a system with its name.
type entrant struct {
	system
	name string
}

// entrants returns the systems to measure, WALLE first.
func (o *options) entrants() ([]entrant, error) {
	list := []entrant{{system: &walle{program: o.walle}, name: "WALLE"}}
	if o.twin {
		list = append(list, entrant{system: &walle{program: o.walle, prefix: "twin-"}, name: "twin"})
	}
	if o.old != "" {
		list = append(list, entrant{system: &walle{program: o.old, prefix: "old-", old: true}, name: "old"})
	}
	rivals := []entrant{{new(postgresql), "PostgreSQL"}, {new(valkey), "Valkey"}, {new(nats), "NATS"}}
	for name := range strings.FieldsFuncSeq(o.against, func(r rune) bool { return r == ',' }) {
		i := slices.IndexFunc(rivals, func(e entrant) bool { return strings.EqualFold(e.name, name) })
		if i < 0 {
			return nil, fmt.Errorf("-against %q: list postgresql, valkey or nats, each at most once", o.against)
		}
		list = append(list, rivals[i])
		rivals = slices.Delete(rivals, i, i+1)
	}
	return list, nil
}

func (o *options) run(ctx context.Context, s *rig.Site) error {
	if min(o.rounds, o.rate, o.arrivals, o.rows, o.lines) < 1 || min(o.duration, o.slice) <= 0 || o.jobs < batchSize {
		return errors.New("-rounds, -rate, -arrivals, -rows, -lines, -duration and -slice must be positive, and -jobs at least a batch")
	}
	if o.followers < 1 || o.events < 1 || o.events%eventsPerKey != 0 {
		return fmt.Errorf("-followers must be positive, and -events a positive multiple of %d", eventsPerKey)
	}
	loads, err := loadsNamed(o.loads)
	if err != nil {
		return err
	}
	entrants, err := o.entrants()
	if err != nil {
		return err
	}
	for _, e := range entrants {
		version, err := e.start(ctx, s)
		if err != nil {
			return fmt.Errorf("start %s: %w", e.name, err)
		}
		fmt.Fprintf(os.Stdout, "%s: %s\n", e.name, version)
	}
	results, err := o.measure(ctx, entrants, loads)
	if err != nil {
		return err
	}
	fmt.Fprintln(os.Stdout)
	return results.Write(os.Stdout)
}

// measure warms the systems up, and then runs all rounds.
func (o *options) measure(ctx context.Context, entrants []entrant, loads []load) (*contest.Table, error) {
	results := &contest.Table{Asides: []string{"twin", "old"}, Progress: os.Stderr}
	for _, e := range entrants {
		results.Entrants = append(results.Entrants, e.name)
	}
	if _, err := o.takeTurns(ctx, entrants, warmUp{}, "warm", 0); err != nil {
		return nil, err
	}
	for round := range o.rounds {
		for n, l := range loads {
			figures, err := o.takeTurns(ctx, entrants, l, fmt.Sprintf("log_%d_%d", round, n), round)
			if err != nil {
				return nil, err
			}
			for i, e := range entrants {
				for _, f := range figures[i] {
					results.Add(e.name, f.Metric, f.value)
				}
			}
		}
	}
	return results, nil
}
