// Command rivals runs the same loads on WALLE, PostgreSQL, NATS JetStream and Valkey, and prints the ratios.
//
//	go run ./tools/rivals -walle ./walle
//	go run ./tools/rivals -walle ./walle -against postgresql -rounds 5 copy
//
// It starts three servers of each system on loopback, and removes them and their data at the end. Each system syncs an
// entry on two servers before it acknowledges it. The systems take turns, and only the ratios within a round count.
//
// The client encodes each protocol itself and drives them all with the same loop, so it compares the servers and not
// their client libraries.
//
//	load      the loads; session: the loop that keeps appends in flight
//	jobs      the load of workers, and how each system serves it
//	site      the directory, ports and processes of one system
//	walle, postgresql, nats, valkey
//	          how each is started and appended to; sql: the client of the first two
//	table     the results
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

type options struct {
	walle, old string
	against    string
	dir        string
	rounds     int
	duration   time.Duration
	settle     time.Duration
	rows, jobs int
	loads      []string

	out, progress io.Writer
}

func main() {
	o := options{out: os.Stdout, progress: os.Stderr}
	flag.StringVar(&o.walle, "walle", "walle", "the `program` to measure")
	flag.StringVar(&o.old, "old", "", "another walle `program` to show beside it")
	flag.StringVar(&o.against, "against", "postgresql,valkey,nats", "the other `systems`")
	flag.StringVar(&o.dir, "dir", os.TempDir(), "`directory` for the servers' data, on the disk to measure")
	flag.IntVar(&o.rounds, "rounds", 3, "how often each system runs each load")
	flag.DurationVar(&o.duration, "duration", 3*time.Second, "how long a turn of appends lasts")
	flag.DurationVar(&o.settle, "settle", 3*time.Second, "the longest wait for an idle machine before a turn")
	flag.IntVar(&o.rows, "rows", 500_000, "how many rows a turn of copy writes and scans")
	flag.IntVar(&o.jobs, "jobs", 100_000, "the backlog of a turn of jobs or locks, which ends early if that is done")
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "usage: rivals [flags] [one] [sessions] [window] [copy] [jobs] [locks]")
		flag.PrintDefaults()
	}
	flag.Parse()
	o.loads = flag.Args()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := o.run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "rivals:", err)
		os.Exit(1)
	}
}

// A system is three servers that keep logs.
type system interface {
	// start returns the servers' version once they are ready.
	start(ctx context.Context, s *site) (version string, err error)
	// open creates a log, and returns sessions that append to it. They are closed when ctx ends. It returns none if the
	// system cannot run such a load.
	open(ctx context.Context, log string, load appends) ([]*session, error)
}

// entrant is a system with its name.
type entrant struct {
	system
	name  string
	rival bool
}

// entrants returns the systems to measure, WALLE first.
func (o *options) entrants() ([]entrant, error) {
	list := []entrant{{system: &walle{program: o.walle}, name: "WALLE"}}
	if o.old != "" {
		list = append(list, entrant{system: &walle{program: o.old, old: true}, name: "old"})
	}
	rivals := []entrant{{new(postgresql), "PostgreSQL", true}, {new(valkey), "Valkey", true}, {new(nats), "NATS", true}}
	for name := range strings.SplitSeq(o.against, ",") {
		i := slices.IndexFunc(rivals, func(e entrant) bool { return strings.EqualFold(e.name, name) })
		if i < 0 {
			return nil, fmt.Errorf("-against %q: list postgresql, valkey or nats, each at most once", o.against)
		}
		list = append(list, rivals[i])
		rivals = slices.Delete(rivals, i, i+1)
	}
	return list, nil
}

func (o *options) run(ctx context.Context) (err error) {
	if o.rounds < 1 || o.rows < 1 || o.jobs < batchSize || o.duration <= 0 {
		return errors.New("-rounds, -rows and -duration must be positive, and -jobs at least a batch")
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
		s := new(site)
		defer func() { err = errors.Join(err, s.close()) }()
		version, err := s.host(ctx, o.dir, e)
		if err != nil {
			return fmt.Errorf("start %s: %w", e.name, err)
		}
		fmt.Fprintf(o.out, "%s: %s\n", e.name, version)
	}
	results, err := o.measure(ctx, entrants, loads)
	if err != nil {
		return err
	}
	fmt.Fprintln(o.out)
	return results.write(o.out)
}

// measure warms the systems up, and then runs all rounds. A different system begins each round.
func (o *options) measure(ctx context.Context, entrants []entrant, loads []load) (*table, error) {
	for _, e := range entrants {
		if _, err := o.turn(ctx, e, window, "warm"); err != nil {
			return nil, err
		}
	}
	results := &table{entrants: entrants}
	for round := range o.rounds {
		for n, l := range loads {
			for i := range entrants {
				e := entrants[(round+i)%len(entrants)]
				figures, err := o.turn(ctx, e, l, fmt.Sprintf("log_%d_%d", round, n))
				if err != nil {
					return nil, err
				}
				for _, f := range figures {
					fmt.Fprintf(o.progress, "round %d  %-10s  %s: %s\n", round+1, e.name, f.title, f.format(f.value))
					results.add(e.name, f)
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
