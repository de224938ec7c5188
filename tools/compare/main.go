// Command compare tells whether the nodes of one program are faster than those of another.
//
//	go run ./tools/compare -old RELEASED -new PROGRAM -turn 100ms copy:size=100
//	go run ./tools/compare -old RELEASED -new PROGRAM -- --delay 25ms one claim
//
// The arguments are those of walle bench --demo. The client is always the new program, and each run has a new
// cluster. The programs run in pairs: see package contest.
//
// A machine's speed also changes within a pair. With -turn, the two runs of a pair begin together, and stop and continue
// in turns, so they meet the same machine. That needs Linux, and a single load that is limited by processors or
// by the disk. It cannot measure the tail of latencies, to which the pauses belong. After a long setup, such as that of
// thousands of streams, the two loads may not overlap.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"time"

	"github.com/walle-log/walle/tools/contest"
)

func main() {
	var o options
	flag.StringVar(&o.old, "old", "", "the `program` to compare with")
	flag.StringVar(&o.new, "new", "", "the `program` to judge")
	flag.IntVar(&o.pairs, "pairs", 12, "how often each program runs")
	flag.DurationVar(&o.turn, "turn", 0, "run both programs at once, in turns of this `length`")
	flag.Parse()
	o.args = flag.Args()
	contest.Main(o.run)
}

type options struct {
	old, new string
	pairs    int
	turn     time.Duration
	args     []string // of walle bench
}

func (o *options) run(ctx context.Context) error {
	if o.old == "" || o.new == "" {
		return errors.New("give both programs: -old and -new")
	}
	if o.pairs < 1 {
		return fmt.Errorf("-pairs %d: give at least 1, or %d to tell a difference from chance", o.pairs, contest.MinRounds)
	}
	both := o.oneAfterOther
	if o.turn > 0 {
		both = o.inTurns
	}
	table := &contest.Table{Entrants: []string{"new", "old"}}
	for round := range o.pairs {
		fmt.Fprintf(os.Stderr, "pair %d of %d\n", round+1, o.pairs)
		var olds, news []result
		if err := both(ctx, contest.Turns(round, []run{{o.old, &olds}, {o.new, &news}})); err != nil {
			return err
		}
		addPair(table, olds, news)
	}
	return table.Write(os.Stdout)
}

// run is one half of a pair.
type run struct {
	program string
	results *[]result
}

func (o *options) oneAfterOther(ctx context.Context, runs []run) (err error) {
	for _, r := range runs {
		if *r.results, err = o.bench(ctx, r.program, func(int) {}); err != nil {
			return err
		}
	}
	return nil
}
