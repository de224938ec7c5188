// Command nemesis runs workloads on a cluster of real processes, injects faults into processes, networks, disks and the
// object store, and checks the answers that the clients got. Any workload can meet any fault under any schedule:
//
//	go run ./tools/nemesis [SCHEDULE] [-workloads LIST] [-faults LIST] [flags]
//
// docs/internals/nemesis.md describes the workloads, faults and schedules. Package campaign says how to add more.
//
// Every server has its own network namespace, and every node its own file system in memory. Without root, they run on
// loopback and in plain directories, and faults that need more are left out.
//
// If something is wrong, the exit code is 1, and logs, data and history are kept. The seed decides which faults happen
// in which order, but not the timing of the processes, so two runs of one seed differ.
//
// To test it, with real clusters: go test -run . ./tools/nemesis/...
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/nemesis/workload/events"
	"github.com/walle-log/walle/tools/nemesis/workload/example"
	"github.com/walle-log/walle/tools/nemesis/workload/jobs"
	"github.com/walle-log/walle/tools/nemesis/workload/leaders"
	"github.com/walle-log/walle/tools/nemesis/workload/moves"
	"github.com/walle-log/walle/tools/nemesis/workload/pgbench"
	"github.com/walle-log/walle/tools/nemesis/workload/streams"
	"github.com/walle-log/walle/tools/rig"
)

// options are the flags that are not part of campaign.Config.
type options struct {
	workloads, faults, nodeFlags, rules, layout             string
	streams, subscriptions, rate, fill, partitions, shelves int
}

func (o options) allWorkloads() map[string]campaign.Workload {
	database := new(pgbench.Workload)
	return map[string]campaign.Workload{
		"writers":      &streams.Writers{Streams: o.streams},
		"large":        new(streams.Large),
		"dormant":      new(streams.Dormant),
		"shared":       new(streams.Shared),
		"retention":    new(streams.Retention),
		"names":        new(streams.Names),
		"feed":         &events.Feed{Stream: "orders", Rate: o.rate},
		"shop":         &events.Shop{Shelves: o.shelves},
		"subscribe":    &events.Subscribe{Feed: events.Feed{Stream: "events", Rate: o.rate}, Subscriptions: o.subscriptions},
		"archive":      &events.Archive{Feed: events.Feed{Stream: "chronicle", Rate: o.rate}},
		"cargo":        &events.Cargo{Percent: int64(o.fill)},
		"catalog":      new(events.Catalog),
		"idle-queue":   new(events.IdleQueue),
		"jobs":         new(jobs.Workload),
		"leaders":      &leaders.Programs{Packages: os.Getenv("WALLE_PACKAGES")},
		"go-leader":    new(leaders.Appender),
		"many-leaders": &leaders.Partitions{Count: o.partitions},
		"kv":           &example.Workload{Example: example.KV},
		"partitions":   &example.Workload{Example: example.Partitioned()},
		"checkpoints":  &example.Workload{Example: example.Checkpointed()},
		"moves":        new(moves.Workload),
		"sqlite":       &example.Workload{Example: example.SQLite},
		"pgbench":      database,
		"outbox":       &pgbench.Outbox{Database: database},
	}
}

// A schedule is a campaign.Schedule, with flags that replace the usual defaults for it.
type schedule struct {
	run      campaign.Schedule
	defaults string
}

func (o options) allSchedules() map[string]schedule {
	const drill = "-spares 0 -node-flags= -loopback -disk 128 -workloads feed -rate 10 -pace 100ms"
	const fleet = "-layout fleet -disk 128 -workloads cargo,writers,shared -streams 2 -pace 500ms -fault-time 20s " +
		"-faults host-*,zone-*,region-*,kill,drain"
	// No node is killed in the schedule "island", because a restarted node cannot serve until it reaches the catalog.
	const island = "-workloads kv,writers,shared -streams 2 -pace 100ms -faults kv-kill,kv-pause,kv-wipe,pause"
	const slow = "-workloads leaders,go-leader,many-leaders -lease 10s -node-flags= " +
		"-faults slow-*,crawl-*,bad-disks,bad-links,leaders-*,members,drain-fully,deploy"
	return map[string]schedule{
		"slow":    {campaign.Slow, slow},
		"island":  {campaign.Island, island},
		"fleet":   {campaign.Mixed, fleet},
		"mixed":   {campaign.Mixed, ""},
		"storms":  {campaign.Storms, ""},
		"listed":  {campaign.Listed, ""},
		"replace": {campaign.Replace, "-spares 0 -fault-time 3s"},
		"upgrade": {campaign.Upgrade, "-spares 0 -node-flags= -faults= -archive dir -workloads writers,shared,catalog,archive,idle-queue"},
		"drill":   {campaign.Drill(o.rules), drill},
		"quiz":    {campaign.Quiz, drill},
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	cfg, err := configure(os.Args[1:], os.Stdout)
	if err == nil {
		err = rig.OwnMounts()
	}
	if err == nil {
		_, err = campaign.Execute(ctx, cfg)
	}
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "nemesis:", err)
		os.Exit(1)
	}
}
