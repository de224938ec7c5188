//go:build linux

// Command deploy tries out the files in deploy/ without a container engine. It needs root, and helm or docker-compose:
//
//	go run -C tools/deploy . -walle /usr/bin/walle chart
//	go run -C tools/deploy . -walle /usr/bin/walle compose
//
// It runs the commands that those tools render as processes, each with the image's user and variables, a read-only
// root, and a network namespace. A name server of its own knows their names. A new process gets the address that
// another has just given up, and its name points to its old address for a while. Meanwhile a client appends, and in
// the end every node must have every entry that was acknowledged. Each pod of the chart also takes rows and jobs
// (tables.go).
//
// It imitates what a StatefulSet's controller and the kubelet do, and no scheduler, storage driver or proxy. It is a
// module of its own, so that WALLE does not depend on the types of Kubernetes.
//
// To test it: go test -C tools/deploy .
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"time"

	"github.com/walle-log/walle/internal/backoff"
)

// repository is the root of the source tree, relative to this directory.
const repository = "../.."

// options are the flags.
type options struct {
	program, oldProgram string
	insecure            bool
	rollouts            int
}

func main() {
	var o options
	flag.StringVar(&o.program, "walle", "", "the `program`, as an absolute path")
	flag.StringVar(&o.oldProgram, "from", "", "install the chart with this `program` of an earlier release, and upgrade it")
	flag.BoolVar(&o.insecure, "insecure", false, "install the chart without TLS, with only a password")
	flag.IntVar(&o.rollouts, "rollouts", 1, "how often the chart's first three pods are rolled")
	flag.Parse()
	scenario := map[string]func(context.Context, *world) error{"chart": tryChart, "compose": tryCompose}[flag.Arg(0)]
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	err := errors.New("usage: deploy -walle PROGRAM [OPTION…] chart|compose")
	if o.program != "" && scenario != nil {
		err = run(ctx, o, scenario)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "deploy:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options, scenario func(context.Context, *world) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	w, err := openWorld(o, fail)
	if err != nil {
		return err
	}
	err = scenario(ctx, w)
	if err = errors.Join(err, context.Cause(ctx), w.close()); err != nil {
		return fmt.Errorf("%w\nthe logs and volumes are in %s", err, w.dir)
	}
	say("passed")
	return os.RemoveAll(w.dir)
}

var began = time.Now()

func say(format string, args ...any) {
	fmt.Printf("%6.1fs  %s\n", time.Since(began).Seconds(), fmt.Sprintf(format, args...))
}

// step is a part of a scenario.
type step struct {
	title string
	run   func(context.Context) error
}

// patience limits a step.
const patience = 5 * time.Minute

// play runs steps, and after each one demands that the client can append.
func play(ctx context.Context, c *appender, steps ...step) error {
	defer c.stop()
	for _, s := range steps {
		say("%s", s.title)
		ctx, cancel := context.WithTimeout(ctx, patience)
		err := s.run(ctx)
		if err == nil {
			err = c.awaitProgress(ctx)
		}
		cancel()
		if err != nil {
			return fmt.Errorf("%s: %w", s.title, err)
		}
	}
	return nil
}

// await calls try until it succeeds, and returns its last error if ctx ends first.
func await(ctx context.Context, try func() error) error {
	for {
		err := try()
		if err == nil {
			return nil
		}
		if !backoff.Sleep(ctx, 500*time.Millisecond) {
			return fmt.Errorf("%w: %w", context.Cause(ctx), err)
		}
	}
}
