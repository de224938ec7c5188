package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/nemesis/workload/events"
	"github.com/walle-log/walle/tools/rig"
)

func newFlags(cfg *campaign.Config, o *options) *flag.FlagSet {
	f := flag.NewFlagSet("nemesis ["+strings.Join(names(o.allSchedules()), "|")+"]", flag.ContinueOnError)
	f.StringVar(&o.workloads, "workloads", "writers,large,dormant,shared,retention,names", fmt.Sprint("a `list` of ", names(o.allWorkloads())))
	f.StringVar(&o.faults, "faults", "*", "a `list` of names or patterns, such as kill,store-*; an unknown one prints all")
	f.Uint64Var(&cfg.Seed, "seed", uint64(rand.Uint32()), "of the schedule and the clients")
	f.BoolVar(&cfg.Mutant, "mutant", false, "plant the workloads' own faults, and fail unless they are caught")
	f.DurationVar(&cfg.Duration, "duration", 5*time.Minute, "of mixed, fleet, island, storms and replace")
	f.DurationVar(&cfg.FaultTime, "fault-time", 6*time.Second, "the longest that a fault lasts")
	f.DurationVar(&cfg.Patience, "patience", 10*time.Minute, "for one step of the operator, such as the copies for a new node")
	f.StringVar(&o.rules, "rules", "deploy/prometheus/alerts.yml", "the `file` of the alert rules, for drill")

	f.StringVar(&cfg.Nodes.Program, "walle", "", "the `program` (default: $WALLE_PROGRAM, or built from this source tree)")
	f.StringVar(&cfg.Old, "old", "", "the released `program`, for upgrade")
	f.IntVar(&cfg.Nodes.Nodes, "nodes", 3, "how many nodes found the cluster: 3 or 5")
	f.IntVar(&cfg.Nodes.Spares, "spares", 1, "how many more join it, so that replicas can move: 0 to 4")
	f.StringVar(&o.layout, "layout", "", "`fleet` is twelve nodes with unequal disks on six hosts in three regions; it sets -spares")
	f.StringVar(&o.nodeFlags, "node-flags", "--repair-after 3s --repair-rate 2", "more `flags` of walle start")
	f.BoolVar(&cfg.Loopback, "loopback", false, "no network namespaces, even as root")
	f.Int64Var(&cfg.Nodes.Disk, "disk", 512, "a node's disk, in `MiB` of memory; 0 takes plain directories, which cannot be filled")
	f.Int64Var(&cfg.Memory, "memory", 0, "a node's memory limit in `MiB`; 0 is none")
	f.IntVar(&cfg.Mbits, "mbits", 0, "the Mbit/s of each link between nodes; 0 is no limit")
	f.DurationVar(&cfg.Offset, "clock-offset", 0, "sets n1 ahead and n2 behind by so much, in a program that is built from this source tree")
	f.BoolVar(&cfg.Nodes.Proxy, "proxy", false, "clients reach each node through a proxy, which may buffer")
	f.StringVar(&cfg.ArchiveIn, "archive", "", "the `place` of an archive: dir, or s3, which needs SeaweedFS's weed")
	f.DurationVar(&cfg.StoreLatency, "store-latency", rig.StoreLatency, "of each request to s3")

	f.DurationVar(&cfg.Pace, "pace", 10*time.Millisecond, "the mean pause of the busiest clients; the others follow in proportion")
	f.DurationVar(&cfg.Lease, "lease", 2*time.Second, "of services and leaders; the faults slow-* and crawl-* are in proportion")
	f.IntVar(&o.partitions, "partitions", 200, "of many-leaders")
	f.IntVar(&o.streams, "streams", 4, "of writers")
	f.IntVar(&o.shelves, "shelves", 0, "how many more streams some reports of shop read")
	f.IntVar(&o.fill, "fill", 70, "the `percent` of each disk that cargo fills")
	f.IntVar(&o.rate, "rate", 1000, "the entries a second of feed, subscribe and archive")
	f.IntVar(&o.subscriptions, "subscriptions", 20, "of subscribe")

	f.StringVar(&cfg.Dir, "dir", "", "the `directory` in which one is made for logs and data (default: that for temporary files)")
	f.BoolVar(&cfg.Keep, "keep", false, "keep the logs when nothing is wrong, too")
	return f
}

// configure turns a command line into a run.
func configure(args []string, out io.Writer) (cfg campaign.Config, err error) {
	var o options
	name, flags := "mixed", newFlags(&cfg, &o)
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		name, args = args[0], args[1:]
	}
	if err := flags.Parse(append(strings.Fields(o.allSchedules()[name].defaults), args...)); err != nil {
		return cfg, err
	}
	cfg.Out, cfg.Schedule, cfg.Faults, cfg.Nodes.Flags = out, o.allSchedules()[name].run, list(o.faults), strings.Fields(o.nodeFlags)
	cfg.Nodes.Disk <<= 20
	cfg.Memory <<= 20
	if name == "replace" {
		cfg.Nodes.Vacant = cfg.Nodes.Nodes + cfg.Nodes.Spares + 1
	}
	left := o.allWorkloads()
	for _, w := range list(o.workloads) {
		if left[w] == nil {
			return cfg, fmt.Errorf("-workloads: %q is not one of %v", w, names(left))
		}
		cfg.Workloads = append(cfg.Workloads, left[w])
		delete(left, w)
	}
	switch {
	case cfg.Schedule == nil || flags.NArg() > 0:
		err = fmt.Errorf("the schedule comes before the flags, and is one of %v", names(o.allSchedules()))
	case (name == "upgrade") != (cfg.Old != ""):
		err = errors.New("the schedule upgrade and the flag -old need each other")
	case (cfg.Nodes.Nodes != 3 && cfg.Nodes.Nodes != 5) || cfg.Nodes.Spares < 0 || cfg.Nodes.Spares > 4:
		err = errors.New("give 3 or 5 -nodes, and 0 to 4 -spares")
	case !slices.Contains([]string{"", "dir", "s3"}, cfg.ArchiveIn):
		err = errors.New("-archive is dir or s3")
	case o.subscriptions < 1 || o.subscriptions > events.MaxSubscriptions:
		err = fmt.Errorf("give 1 to %d -subscriptions", events.MaxSubscriptions)
	case cfg.Pace <= 0 || cfg.Lease <= 0 || cfg.FaultTime <= 0:
		err = errors.New("-pace, -lease and -fault-time must be positive")
	case o.partitions < 1:
		err = errors.New("-partitions must be positive")
	case o.fill < 1 || o.fill > 85:
		err = errors.New("give a -fill of 1 to 85 percent")
	case name == "island" && (o.layout != "" || cfg.Nodes.Nodes != 3):
		err = errors.New("the schedule island has its own -layout and -nodes")
	case name == "island":
		useIsland(&cfg.Nodes)
	case o.layout == "":
	case o.layout != "fleet" || name == "replace" || name == "upgrade":
		err = errors.New("the only -layout is fleet, and the schedules replace and upgrade have none")
	default:
		useFleet(&cfg.Nodes)
	}
	return cfg, err
}

// useFleet gives the nodes the layout of rig.Fleet. It also lowers --min-free: the default would reserve a far greater
// part of these small disks than of real ones, and leave no room to move any replica.
func useFleet(nodes *rig.Config) {
	nodes.Layout = rig.Fleet()
	nodes.Spares = len(nodes.Layout) - nodes.Nodes
	nodes.Flags = append([]string{"--min-free", "8MiB", "--memory", "512MiB"}, nodes.Flags...)
}

// useIsland gives the nodes the smallest layout in which one region has three nodes, but no majority of the catalog's
// replicas.
func useIsland(nodes *rig.Config) {
	nodes.Layout, nodes.Home = rig.Fleet()[:7], "eu"
	nodes.Spares = len(nodes.Layout) - nodes.Nodes
}

func list(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' })
}

func names[T any](m map[string]T) []string { return slices.Sorted(maps.Keys(m)) }
