// Package contest compares several programs or systems, called entrants, and prints the results for the measuring
// tools.
//
// The speed of a shared machine varies by more than most code changes affect it. So the entrants run in rounds, a
// different one goes first in each round, and only the ratios within a round count.
//
// To test it: go test ./tools/contest
package contest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/walle-log/walle/internal/backoff"
)

// Main runs a tool until it is done or interrupted, and exits with 1 after an error.
func Main(run func(context.Context) error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", filepath.Base(os.Args[0]), err)
		os.Exit(1)
	}
}

// Turns returns the entrants in their order for a round.
func Turns[T any](round int, entrants []T) []T {
	first := round % len(entrants)
	return slices.Concat(entrants[first:], entrants[:first])
}

// Poll calls the function try until it succeeds, or the time is up. Unlike rig.Retry, Poll never lengthens its pauses,
// so the caller can measure how long the wait took.
func Poll(ctx context.Context, limit time.Duration, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if !backoff.Sleep(ctx, 20*time.Millisecond) {
			return errors.Join(err, context.Cause(ctx))
		}
	}
}

// Median returns the median of at least one sample.
func Median[T float64 | time.Duration](samples []T) T {
	s := slices.Sorted(slices.Values(samples))
	return (s[(len(s)-1)/2] + s[len(s)/2]) / 2
}
