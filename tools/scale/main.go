// Command scale measures a cluster with many streams: what they cost, and how long statements, restarts
// and changes of the nodes take.
//
//	go build -o walle ./cmd/walle && go run ./tools/scale -walle ./walle -streams 100000 -nodes 6
//
// All nodes run on this machine, so compare figures of the same machine only. Processor time varies less
// than elapsed time.
//
// It has no tests. To check that it builds: go test ./tools/scale
package main

import (
	"context"
	"flag"
	"os"
	"time"

	"github.com/walle-log/walle/tools/contest"
	"github.com/walle-log/walle/tools/rig"
)

func main() {
	var o options
	flag.StringVar(&o.program, "walle", "walle", "the `program`")
	flag.IntVar(&o.nodes, "nodes", 6, "how many nodes")
	flag.IntVar(&o.streams, "streams", 100_000, "how many streams")
	flag.IntVar(&o.consumers, "consumers", 0, "measure so many consumers of one stream instead")
	flag.StringVar(&o.data, "data", "", "`directory` for the data, which are deleted in the end (default: a temporary one)")
	flag.DurationVar(&o.idle, "idle", time.Minute, "how long to watch the cluster without load")
	flag.DurationVar(&o.drain, "drain", time.Minute, "how long to watch a node that is drained")
	flag.Parse()
	contest.Main(func(ctx context.Context) error { return rig.Use(ctx, o.data, o.run) })
}

type options struct {
	program, data string
	nodes         int
	streams       int
	consumers     int
	idle, drain   time.Duration
}

func (o options) run(ctx context.Context, s *rig.Site) error {
	c, err := s.StartCluster(ctx, rig.Config{Program: o.program, Nodes: o.nodes, Vacant: 1})
	if err != nil {
		return err
	}
	m := &measurement{options: o, cluster: c, table: contest.Table{Entrants: []string{"WALLE"}, Progress: os.Stderr}}
	steps := []func(context.Context) error{m.create, m.memory, m.statements, m.restart, m.watchIdle, m.join, m.watchDrain, m.drop}
	if o.consumers > 0 {
		steps = []func(context.Context) error{m.measureConsumers}
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return m.table.Write(os.Stdout)
}

// tell adds a row to the result.
func (m *measurement) tell(what, format string, args ...any) {
	m.table.Note("WALLE", what, format, args...)
}
