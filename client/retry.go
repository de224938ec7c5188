package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"
)

const (
	minPause  = 2 * time.Millisecond // between attempts
	maxPause  = 200 * time.Millisecond
	warnAfter = 2 * time.Second  // how long attempts fail before the first warning
	warnEvery = 30 * time.Second // the time between later warnings
)

// temporaryError is a failure that another attempt, perhaps on another node, may cure.
type temporaryError struct{ error }

func (e temporaryError) Unwrap() error { return e.error }

func isTemporary(err error) bool {
	_, ok := errors.AsType[temporaryError](err)
	return ok
}

// interruption is the temporary error of an attempt that had been working.
type interruption struct{ error }

func (e interruption) Unwrap() error { return e.error }

// interruptedIf wraps a temporary error in an interruption if the attempt had been working. That resets the
// backoff of retry.
func interruptedIf(worked bool, err error) error {
	if worked && isTemporary(err) {
		return interruption{err}
	}
	return err
}

// retry calls attempt until its error is not temporary, or ctx ends. The first retry is immediate.
func (c *Client) retry(ctx context.Context, s stream, attempt func() error) error {
	var pause time.Duration
	var warnAt time.Time
	var last error
	for ctx.Err() == nil {
		err := attempt()
		if !isTemporary(err) {
			return err
		}
		if ctx.Err() != nil {
			break
		}
		if _, interrupted := err.(interruption); interrupted || last == nil {
			pause, warnAt = 0, time.Now().Add(warnAfter)
		}
		level := slog.LevelDebug
		last = err
		if time.Now().After(warnAt) && int64(now()) >= c.nextWarning.Load() {
			c.nextWarning.Store(int64(now() + time.Second))
			level, warnAt = slog.LevelWarn, time.Now().Add(warnEvery)
		}
		c.log().Log(ctx, level, "walle: retrying", "stream", string(s), "error", err)
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
		pause = min(max(2*pause, minPause), maxPause)
	}
	if last != nil {
		return fmt.Errorf("%w; the last failure was: %v", context.Cause(ctx), last)
	}
	return context.Cause(ctx)
}

// sleep returns false if ctx ends before d has passed.
func sleep(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}
