// Command rivals runs the same loads on WALLE, PostgreSQL, NATS JetStream and Valkey, and prints the ratios.
//
//	go run ./tools/rivals -walle ./walle
//	go run ./tools/rivals -walle ./walle -against postgresql -rounds 5 copy
//	go run ./tools/rivals -walle ./walle -against postgresql -duration 1s -settle 400ms queries statements keys followers
//
// It starts three servers of each system on loopback, and removes them and their data at the end. Each system syncs an
// entry on two servers before it acknowledges it. The systems take turns, and only the ratios within a round count.
//
// SQL sessions with one append in flight use pgx, as applications do. Otherwise the client encodes each protocol itself,
// which costs less than any driver.
//
//	load      the loads; session: the loop that keeps appends in flight
//	paced     single appends at a fixed rate, for their tail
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
	python     string
	against    string
	dir        string
	rounds     int
	rate       int
	duration   time.Duration
	settle     time.Duration
	rows, jobs int
	events     int
	lines      int
	followers  int
	loads      []string
}

func main() {
	var o options
	flag.StringVar(&o.walle, "walle", "walle", "the `program` to measure")
	flag.StringVar(&o.old, "old", "", "another walle `program` to show beside it")
	flag.StringVar(&o.against, "against", "postgresql,valkey,nats", "the other `systems`, if any")
	flag.StringVar(&o.dir, "dir", os.TempDir(), "`directory` for the servers' data, on the disk to measure")
	flag.IntVar(&o.rounds, "rounds", 3, "how often each system runs each load")
	flag.DurationVar(&o.duration, "duration", 3*time.Second, "how long a turn of appends or statements lasts")
	flag.DurationVar(&o.settle, "settle", 3*time.Second, "the longest wait for an idle machine before a turn")
	flag.IntVar(&o.rate, "rate", 400, "how many appends a second paced makes")
	flag.IntVar(&o.rows, "rows", 500_000, "how many rows a turn of copy writes and scans")
	flag.IntVar(&o.jobs, "jobs", 100_000, "the backlog of a turn of jobs or locks, which ends early if that is done")
	flag.IntVar(&o.events, "events", 1_000_000, "how many rows queries, statements and keys read from")
	flag.IntVar(&o.lines, "lines", 100_000, "how many rows a turn of commands appends or prints")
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
	if o.old != "" {
		list = append(list, entrant{system: &walle{program: o.old, old: true}, name: "old"})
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
	if o.rounds < 1 || o.rate < 1 || o.rows < 1 || o.lines < 1 || o.jobs < batchSize || o.duration <= 0 {
		return errors.New("-rounds, -rate, -rows, -lines and -duration must be positive, and -jobs at least a batch")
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
	results := &contest.Table{Aside: "old", Progress: os.Stderr}
	for _, e := range entrants {
		results.Entrants = append(results.Entrants, e.name)
		if _, err := o.turn(ctx, e, window, "warm"); err != nil {
			return nil, err
		}
	}
	for round := range o.rounds {
		for n, l := range loads {
			for _, e := range contest.Turns(round, entrants) {
				figures, err := o.turn(ctx, e, l, fmt.Sprintf("log_%d_%d", round, n))
				if err != nil {
					return nil, err
				}
				for _, f := range figures {
					results.Add(e.name, f.Metric, f.value)
				}
			}
		}
	}
	return results, nil
}

// turnPatience is how much longer than its duration a turn may take.
const turnPatience = 5 * time.Minute

func (o *options) turn(ctx context.Context, e entrant, l load, log string) ([]figure, error) {
	ctx, cancel := context.WithTimeout(ctx, o.duration+turnPatience)
	defer cancel()
	figures, err := l.run(ctx, o, e.system, log)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", e.name, errors.Join(context.Cause(ctx), err))
	}
	return figures, nil
}
