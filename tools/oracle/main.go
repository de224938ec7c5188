package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/sqltests/installed"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "oracle:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	flags := flag.NewFlagSet("oracle", flag.ContinueOnError)
	c := campaign{listed: loadListed(), coverage: &coverage{called: map[string]int{}}}
	flags.IntVar(&c.count, "n", 10000, "how many statements to run")
	flags.Uint64Var(&c.seed, "seed", 1, "seed of the campaign")
	flags.IntVar(&c.only, "only", -1, "run the `case` of this number alone, and print it")
	flags.IntVar(&c.workers, "workers", runtime.NumCPU(), "how many statements run at one time")
	flags.BoolVar(&c.messages, "messages", false, "compare the texts of errors too")
	change := flags.String("mutate", "", "change queries of the scripts that match `GLOB` instead of making new ones")
	covered := flags.Bool("coverage", false, "list the functions that were not called")
	refused := flags.Bool("refused", false, "list what is refused with 0A000")
	known := flags.Bool("listed", false, "show the listed differences too")
	dsn := flags.String("dsn", "", "ask this `server` instead of starting one")
	program := flags.String("walle", "", "compare streams with columns in a node of this `program` with tables")
	interleaved := flags.Bool("transactions", false, "with -walle: run -n interleavings of transactions on a shared stream")
	migrations := flags.Bool("migrations", false, "with -walle: run -n series of transactions with DDL, rows and savepoints")
	plans := flags.Bool("plans", false, "with -walle: run nested queries, also without the planner's steps and with a small work_mem")
	indexes := flags.Bool("indexes", false, "with -walle: compare queries with and without random indexes")
	laws := flags.Bool("laws", false, "with -walle: check that another index or order at most doubles the entries read")
	distort := flags.Bool("distort", false, "with -walle: a small node has to survive statements that are not valid")
	accepted := flags.Bool("accepted", false, "with -distort: list the statements that only PostgreSQL refuses")
	trips := flags.Bool("roundtrip", false, "with -walle: check in -n cases that values come out as they went in")
	nodes := flags.Int("nodes", 3, "with -roundtrip: how many nodes to start")
	released := flags.String("released", "", "with -plans: compare errors and warnings with this `program` of the previous release")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if (*interleaved || *migrations || *plans || *indexes || *laws || *distort || *trips) && *program == "" {
		return errors.New("-transactions, -migrations, -plans, -indexes, -laws, -distort and -roundtrip need -walle")
	}
	if *released != "" && !*plans {
		return errors.New("-released needs -plans")
	}
	if *change != "" {
		var err error
		if c.corpus, err = loadCorpus(*change); err != nil {
			return err
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if *trips {
		return c.roundTrips(ctx, *program, max(1, *nodes), os.Stdout)
	}
	if *laws {
		return c.laws(ctx, *program, os.Stdout)
	}
	if needsPostgres := !*indexes && (!*distort || *accepted); needsPostgres && *dsn == "" {
		o, err := sqltests.StartOracle(ctx, installed.Reference())
		if err != nil {
			return err
		}
		defer o.Close()
		*dsn = o.DSN()
	}
	c.dsn = *dsn
	if *distort {
		return c.survive(ctx, *program, os.Stdout)
	}
	if *interleaved {
		return c.transactions(ctx, *program, os.Stdout)
	}
	if *migrations {
		return c.migrations(ctx, *program, os.Stdout)
	}
	run := c.run
	if files := flags.Args(); len(files) > 0 {
		run = func(ctx context.Context) (*findings, error) { return c.scripts(ctx, files) }
	}
	if *program != "" {
		run = func(ctx context.Context) (*findings, error) { return c.streams(ctx, *program) }
	}
	if *plans {
		run = func(ctx context.Context) (*findings, error) { return c.plans(ctx, *program, *released) }
	}
	if *indexes {
		run = func(ctx context.Context) (*findings, error) { return c.indexes(ctx, *program) }
	}
	found, err := run(ctx)
	if err != nil {
		return err
	}
	found.print(os.Stdout, *refused, *known)
	if *covered {
		c.coverage.print(os.Stdout)
	}
	if n := found.unlisted(); n > 0 {
		return fmt.Errorf("%d kinds of unlisted differences", n)
	}
	return nil
}
