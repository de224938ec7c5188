package supervisor

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/internal/backoff"
)

// keepResuming completes this machine's interrupted uploads, whatever the role of its server is by then.
func (s *supervisor) keepResuming(ctx context.Context) error {
	for pause := (backoff.Delay{Min: time.Second, Max: time.Minute}); pause.Wait(ctx); {
		err := s.withSpool(ctx, s.resume)
		if err == nil {
			pause.Reset()
		}
		if ctx.Err() == nil {
			s.status.warnOf(aboutUpload, err)
		}
	}
	return nil
}

// withSpool calls work as the only user of the instance's spool.
func (s *supervisor) withSpool(ctx context.Context, work func(context.Context) error) error {
	select {
	case s.spooling <- struct{}{}:
		defer func() { <-s.spooling }()
		return work(ctx)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (s *supervisor) resume(ctx context.Context) error {
	spool, ok := s.in.OpenSpool()
	if !ok {
		return nil
	}
	defer spool.Close()
	if err := s.ledger.Ping(ctx); err != nil { // the space cannot be measured while WALLE is away
		return err
	}
	err := s.withRoom(ctx, aboutUpload, func(ctx context.Context, allowance int64) error {
		return s.ledger.Resume(ctx, s.Lease, allowance, spool)
	})
	if err != nil {
		return fmt.Errorf("resume the upload of a base backup: %w", err)
	}
	return nil
}

// withRoom calls the function upload with the number of bytes that may be stored. It cancels the upload if the nodes
// stay short of space for some seconds.
func (s *supervisor) withRoom(ctx context.Context, about topic, upload func(context.Context, int64) error) error {
	before, err := s.Admin.Room(ctx)
	allowance := before.Allowance()
	if err != nil {
		allowance, err = math.MaxInt64, fmt.Errorf("a base backup could fill WALLE, whose free space is unknown: %w", err)
	}
	s.status.warnOf(about, err)
	short := 0
	ctx, stop := until(ctx, time.Second, ledger.ErrNoRoom, func(ctx context.Context) bool {
		short++
		if now, err := s.Admin.Room(ctx); err != nil || !before.Exhausted(now) {
			short = 0
		}
		return short == 3
	})
	defer stop()
	if err := upload(ctx, allowance); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}
