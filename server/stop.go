package server

import (
	"context"
	"errors"
	"log/slog"
	"runtime/pprof"
	"strings"
	"time"
)

// stopGrace is how long a node may take to stop, beyond the time for draining its sessions. With DefaultDrainTime, the
// sum stays below the 30 s after which the systemd unit kills the process without a message.
const stopGrace = 18 * time.Second

var errStopHangs = errors.New("the node did not stop in time, most likely because its disk hangs or is very slow. " +
	"Nothing that was acknowledged is lost: the next start replays the journal")

// stopWithin calls the function run, and returns its result. If that function has not returned within the limit after
// ctx has ended, stopWithin returns errStopHangs, and the caller must end the process.
//
// A disk operation cannot be cancelled, and each part of a node waits for its operations before it closes. So a hung
// disk would block the stop for ever. Giving up is as safe as a crash.
func stopWithin(ctx context.Context, limit time.Duration, log *slog.Logger, run func() error) error {
	result := make(chan error, 1)
	go func() { result <- run() }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-result:
		return err
	case <-time.After(limit):
	}
	var stacks strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1) // a Builder does not fail
	log.Error("the node does not stop", "after", limit, "goroutines", stacks.String())
	return errStopHangs
}
