// Command compare tells whether the nodes of one program are faster than those of another.
//
//	go run ./tools/compare -old RELEASED -new PROGRAM one window copy:size=100
//	go run ./tools/compare -old RELEASED -new PROGRAM -- --delay 25ms one claim
//
// The arguments are those of walle bench --demo. The client is always the new program, and each run has a new
// cluster. The speed of a shared machine changes by more than most changes of the code do. So the programs run
// in pairs, each of them first in turn, and only the ratios within pairs count.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
)

func main() {
	var o options
	flag.StringVar(&o.old, "old", "", "the `program` to compare with")
	flag.StringVar(&o.new, "new", "", "the `program` to judge")
	flag.IntVar(&o.pairs, "pairs", 12, "how often each program runs")
	flag.Parse()
	o.args = flag.Args()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := o.run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

type options struct {
	old, new string
	pairs    int
	args     []string // of walle bench
}

func (o *options) run(ctx context.Context) error {
	if o.old == "" || o.new == "" {
		return errors.New("give both programs: -old and -new")
	}
	if o.pairs < minPairs {
		return fmt.Errorf("-pairs %d: fewer than %d cannot tell a difference from chance", o.pairs, minPairs)
	}
	pairs := make([]pair, o.pairs)
	for i := range pairs {
		fmt.Fprintf(os.Stderr, "pair %d of %d\n", i+1, len(pairs))
		for turn := range 2 {
			var err error
			if turn == i%2 {
				pairs[i].old, err = o.bench(ctx, o.old)
			} else {
				pairs[i].new, err = o.bench(ctx, o.new)
			}
			if err != nil {
				return err
			}
		}
	}
	return writeTable(os.Stdout, pairs)
}
