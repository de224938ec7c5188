// Command scale measures a cluster with many streams: what they cost, and how long statements, restarts
// and changes of the nodes take.
//
//	go build -o walle ./cmd/walle && go run ./tools/scale -walle ./walle -streams 100000 -nodes 6
//
// All nodes run on this machine, so compare figures of the same machine only. Processor time varies less
// than elapsed time.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"time"

	"github.com/walle-log/walle/internal/launch"
)

func main() {
	var o options
	flag.StringVar(&o.program, "walle", "", "the `program`")
	flag.IntVar(&o.nodes, "nodes", 6, "how many nodes")
	flag.IntVar(&o.streams, "streams", 100_000, "how many streams")
	flag.IntVar(&o.consumers, "consumers", 0, "measure so many consumers of one stream instead")
	flag.StringVar(&o.data, "data", "", "`directory` for the data, which are deleted in the end (default: a temporary one)")
	flag.DurationVar(&o.idle, "idle", time.Minute, "how long to watch the cluster without load")
	flag.DurationVar(&o.drain, "drain", time.Minute, "how long to watch a node that is drained")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "scale:", err)
		os.Exit(1)
	}
}

type options struct {
	program, data string
	nodes         int
	streams       int
	consumers     int
	idle, drain   time.Duration
}

func run(ctx context.Context, o options) (err error) {
	if o.program == "" {
		return errors.New("give the program: -walle")
	}
	dir, err := os.MkdirTemp(o.data, "walle-scale-")
	if err != nil {
		return err
	}
	c := &launch.Cluster{Program: o.program, Dir: dir}
	defer func() {
		if err = errors.Join(err, c.Close()); err == nil {
			err = os.RemoveAll(dir)
		} else {
			err = fmt.Errorf("%w\nthe nodes' logs and data are in %s", err, dir)
		}
	}()
	if _, err := c.Add(o.nodes); err != nil {
		return err
	}
	for _, n := range c.Nodes {
		n.Flags = launch.FoundFlags(c.Nodes)
	}
	if err := start(ctx, 0, c.Nodes...); err != nil {
		return err
	}
	m := &measurement{options: o, cluster: c}
	if o.consumers > 0 {
		return m.measureConsumers(ctx)
	}
	for _, step := range []func(context.Context) error{m.create, m.memory, m.statements, m.restart, m.watchIdle, m.join, m.watchDrain, m.drop} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// tell prints a row of the result.
func tell(what, format string, args ...any) {
	fmt.Printf("%-46s %s\n", what, fmt.Sprintf(format, args...))
}
