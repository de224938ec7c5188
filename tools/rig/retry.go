package rig

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/walle-log/walle/internal/backoff"
)

// Patience is enough for any single step on a busy machine, such as the start of a server.
const Patience = 2 * time.Minute

// ErrWrong marks an error that waiting cannot mend.
var ErrWrong = errors.New("a wrong answer")

// Retry calls the function try until it succeeds or returns ErrWrong, or until the time limit has passed.
func Retry(ctx context.Context, limit time.Duration, try func(context.Context) error) (err error) {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for began := time.Now(); ; {
		if err = try(limited); err == nil || errors.Is(err, ErrWrong) {
			return err
		}
		if !backoff.Sleep(limited, min(20*time.Millisecond+time.Since(began)/10, time.Second)) {
			return errors.Join(fmt.Errorf("after %v: %w", time.Since(began).Round(time.Second), err), context.Cause(ctx))
		}
	}
}
