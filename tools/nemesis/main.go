// Command nemesis runs a cluster of real processes, injects faults into processes, networks and
// disks, and checks the answers that its clients got. Meanwhile an operator moves replicas, and
// drains, wipes, clones and readdresses nodes.
//
//	go run ./tools/nemesis                          5 minutes, three nodes and a spare, all faults (as root)
//	go run ./tools/nemesis -nodes 5 -duration 30m
//	go run ./tools/nemesis -faults kill,pause -seed 7
//	go run ./tools/nemesis -faults wipe,kill -storms
//	go run ./tools/nemesis -mbits 10                with slow links between the nodes throughout
//	go run ./tools/nemesis -archive                 with an archive in SeaweedFS, and faults of that store
//	go run ./tools/nemesis -replace                 replaces all machines, again and again
//	go run ./tools/nemesis recovery                 measures how long recovery takes
//
// Every node has its own network namespace and its own file system in memory. Without root, the
// nodes run on loopback and in plain directories, and faults that need more are left out.
//
// If something is wrong, the exit code is 1, and logs, data and history are kept. The seed
// decides which faults happen in which order, but not the timing of the processes, so two runs
// of one seed differ.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

func main() {
	if err := ownMounts(); err != nil {
		fmt.Fprintln(os.Stderr, "nemesis:", err)
		os.Exit(1)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := command(ctx, os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "nemesis:", err)
		stop()
		os.Exit(1)
	}
}

func command(ctx context.Context, args []string, out io.Writer) error {
	if len(args) > 0 && args[0] == "recovery" {
		return recoveryCommand(ctx, args[1:], out)
	}
	flags := flag.NewFlagSet("nemesis", flag.ContinueOnError)
	cfg := config{out: out}
	names := flags.String("faults", "all", "`kinds` of faults: "+strings.Join(kindNames(faults()), ", "))
	keep := flags.Bool("keep", false, "keep logs and data when nothing is wrong, too")
	flags.IntVar(&cfg.cluster.nodes, "nodes", 3, "how many nodes found the cluster: 3 or 5")
	flags.IntVar(&cfg.cluster.spares, "spares", 1, "how many more nodes join it, so that replicas can move")
	repairAfter := flags.Duration("repair-after", 3*time.Second, "of the nodes")
	repairRate := flags.String("repair-rate", "2", "of the nodes, in `MiB` a second")
	flags.BoolVar(&cfg.stormsOnly, "storms", false, "always several faults at once, never one alone")
	flags.BoolVar(&cfg.replace, "replace", false, "the operator replaces all machines, in rounds, in place of its other procedures; no spares")
	flags.DurationVar(&cfg.patience, "patience", 10*time.Minute, "how long one step of an operator may take, such as the copies for a new node")
	flags.StringVar(&cfg.cluster.walle, "walle", "", "the walle `binary` (default: built from this module)")
	dir := flags.String("dir", "", "`directory` in which one is made for logs and data (default: that for temporary files)")
	flags.StringVar(&cfg.cluster.logLevel, "log-level", "info", "of the nodes")
	flags.BoolVar(&cfg.cluster.loopback, "loopback", false, "no namespaces, even as root")
	disk := flags.Int64("disk", 512, "size of a node's disk in `MiB` of memory; 0 takes plain directories, which cannot be filled")
	flags.DurationVar(&cfg.duration, "duration", 5*time.Minute, "of the faults")
	flags.Uint64Var(&cfg.seed, "seed", uint64(time.Now().UnixNano()), "of the schedule")
	flags.IntVar(&cfg.mbits, "mbits", 0, "limit all links between nodes to this many Mbit/s while the clients run; 0 is no limit")
	flags.BoolVar(&cfg.large, "large", true, "also a stream with groups of some megabytes")
	flags.IntVar(&cfg.streams, "streams", 4, "how many streams")
	flags.BoolVar(&cfg.shared, "shared", true, "also two shared streams with consumers, which need cluster version 6")
	flags.BoolVar(&cfg.workers, "workers", true, "with -shared, also consumers with workers, which need cluster version 7")
	flags.BoolVar(&cfg.retention, "retention", true, "also streams with a retention; with -shared, a consumer holds one of them")
	flags.BoolVar(&cfg.cluster.archive, "archive", false, "archive the streams in SeaweedFS, which needs the program weed")
	flags.DurationVar(&cfg.pace, "pace", 10*time.Millisecond, "mean pause of a program between two appends")
	flags.DurationVar(&cfg.report, "report", 5*time.Second, "time between two lines")
	if err := flags.Parse(args); err != nil {
		return err
	}
	cfg.cluster.disk, cfg.cluster.holds = *disk<<20, cfg.retention && cfg.shared
	cfg.cluster.flags = []string{"--repair-after", repairAfter.String(), "--repair-rate", *repairRate}
	if cfg.cluster.archive { // with a small cache, readers keep asking the store
		cfg.cluster.flags = append(cfg.cluster.flags, "--archive-cache", "4MiB")
	}
	var err error
	if cfg.kinds, err = chooseFaults(*names); err != nil {
		return err
	}
	if n := cfg.cluster.nodes; n != 3 && n != 5 {
		return fmt.Errorf("-nodes %d: 3 or 5", n)
	}
	if n := cfg.cluster.spares; n < 0 || n > 4 {
		return fmt.Errorf("-spares %d: 0 to 4", n)
	}
	if cfg.mbits < 0 {
		return fmt.Errorf("-mbits %d: 0 or more", cfg.mbits)
	}
	if cfg.replace {
		cfg.cluster.spares, cfg.cluster.vacant = 0, cfg.cluster.nodes+1 // one new machine may be lost
	}
	if cfg.cluster.dir, err = os.MkdirTemp(*dir, "nemesis"); err != nil {
		return err
	}
	if cfg.cluster.walle == "" {
		if cfg.cluster.walle, err = build(ctx, cfg.cluster.dir); err != nil {
			return err
		}
	}
	fmt.Fprintf(out, "seed %d, %d + %d nodes, %v, in %s\n", cfg.seed, cfg.cluster.nodes, cfg.cluster.spares, cfg.duration, cfg.cluster.dir)
	r := &run{cfg: cfg, stats: newStats(), began: time.Now()}
	if err := r.execute(ctx); err != nil {
		return err
	}
	if err := r.tell(); err != nil {
		return err
	}
	if *keep {
		return nil
	}
	return os.RemoveAll(cfg.cluster.dir)
}

// tell prints the summary. It returns an error if something is wrong.
func (r *run) tell() error {
	fmt.Fprintf(r.cfg.out, "\n%s\n\nlease %v, patience of clients %v\n%s\n", r.stats.line(), lease, patience, r.stats.table())
	found := r.violations()
	for _, v := range found[:min(len(found), 50)] {
		fmt.Fprintln(r.cfg.out, "VIOLATION", v)
	}
	fmt.Fprintf(r.cfg.out, "%d violations\n", len(found))
	if len(found) == 0 {
		return nil
	}
	err := fmt.Errorf("%d violations; logs, data and history are in %s; seed %d", len(found), r.cfg.cluster.dir, r.cfg.seed)
	return errors.Join(err, r.writeHistory())
}

func kindNames(kinds []fault) []string {
	var list []string
	for _, f := range kinds {
		list = append(list, f.name)
	}
	return list
}

// chooseFaults returns the kinds of faults named in list.
func chooseFaults(list string) ([]fault, error) {
	all := faults()
	switch list {
	case "all":
		return all, nil
	case "none":
		return nil, nil
	}
	var chosen []fault
	for _, name := range strings.Split(list, ",") {
		i := slices.IndexFunc(all, func(f fault) bool { return f.name == name })
		if i < 0 {
			return nil, fmt.Errorf("-faults: no such kind: %q", name)
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

// build compiles walle from the current module.
func build(ctx context.Context, dir string) (string, error) {
	bin := filepath.Join(dir, "walle")
	cmd := exec.CommandContext(ctx, "go", "build", "-ldflags=-s -w", "-o", bin, "github.com/walle-log/walle/cmd/walle")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return bin, nil
}
