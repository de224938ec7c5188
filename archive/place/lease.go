package place

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
)

const (
	// leaseLasts is how long a lock holds without a renewal. The lock has to expire, because its owner may have been
	// killed.
	leaseLasts  = time.Minute
	leaseRenews = leaseLasts / 4
	// releaseLimit bounds the wait for the store at the end of a run. The lease expires anyway.
	releaseLimit = 5 * time.Second
)

var errLockLost = errors.New("this backup has lost its lock, probably to another one. Run it again")

// holder is the content of a bucket's lock file.
type holder struct {
	Host  string
	Until time.Time
	Run   string // random, so that a run knows its own write when the answer to it was lost

	etag string // the ETag of the file that this was read from, if the store has sent one
}

// holderIn decodes a downloaded lock file. If the file is damaged, the Run field of the result is empty.
func holderIn(d *download) (h holder) {
	if json.Unmarshal(d.data.Bytes(), &h) != nil {
		h = holder{}
	}
	h.etag = d.etag
	return h
}

func (h holder) unchanged() condition {
	if h.etag == "" {
		return condition{}
	}
	return condition{ifMatch: &h.etag}
}

// lease is the lock of a bucket. It relies on the clocks of the machines that write backups. If the store has no
// conditional writes, two runs that start at the same moment can both get the lock. The run that wrote first notices
// the loss at its next renewal.
type lease struct {
	bucket    *bucket
	host, run string

	mu    sync.Mutex // held during a renewal; guards the rest
	until time.Time  // by the wall clock, which goes on while the machine is suspended
	lost  bool
}

func (b *bucket) Lock(ctx context.Context) (func(), error) {
	l := &lease{bucket: b, run: rand.Text()}
	l.host, _ = os.Hostname() // only for messages
	if err := l.acquire(ctx); err != nil {
		return nil, err
	}
	b.lease.Store(l)
	renewing, stop := context.WithCancel(context.WithValue(ctx, background{}, true))
	var renewer sync.WaitGroup
	renewer.Go(func() {
		for tick := time.Tick(leaseRenews); ; {
			select {
			case <-tick:
				_ = l.renew(renewing, leaseLasts) // a failure matters only to the next write, which checks
			case <-renewing.Done():
				return
			}
		}
	})
	return func() {
		stop()
		renewer.Wait()
		b.lease.Store(nil)
		l.release(context.WithoutCancel(renewing))
	}, nil
}

func (l *lease) acquire(ctx context.Context) error {
	err := l.bucket.retry(ctx, lockName, func() error { return l.replace(ctx, leaseLasts, l.vacant) })
	if err != nil && answerOf(err).status != http.StatusPreconditionFailed {
		return err
	}
	after, exists, err := l.read(ctx)
	switch {
	case err != nil:
		return err
	case !exists:
		return errors.New("the store does not return the lock that was just written")
	case after.Run != l.run: // the write was refused, or the store ignores conditions
		return after.refusal()
	}
	l.until = after.Until
	return nil
}

// vacant checks that no other run holds the lock. This run may hold it already, if the answer to an earlier
// attempt was lost.
func (l *lease) vacant(ctx context.Context) (condition, error) {
	h, exists, err := l.read(ctx)
	switch {
	case err != nil:
		return condition{}, err
	case !exists:
		return condition{ifNoneMatch: aws.String("*")}, nil
	case h.Run != l.run && time.Now().Before(h.Until):
		return condition{}, final{h.refusal()}
	}
	return h.unchanged(), nil
}

func (h holder) refusal() error {
	return fmt.Errorf("%w, on %q. If it was killed, try again after %s",
		ErrLocked, h.Host, h.Until.Local().Format(time.TimeOnly))
}

func (l *lease) read(ctx context.Context) (h holder, exists bool, err error) {
	var d download
	err = l.bucket.get(ctx, lockName, &d)
	if errors.Is(err, fs.ErrNotExist) {
		return holder{}, false, nil
	}
	return holderIn(&d), true, err
}

// replace makes one attempt to write the lock file. It first calls check, which reads the file and returns the
// condition under which the write may succeed.
//
// Stores without conditional writes refuse them with all kinds of errors, and those errors have other causes too. So no
// single error proves that the store lacks the feature. replace writes unconditionally only after two refusals, and
// calls check before every write.
func (l *lease) replace(ctx context.Context, lasts time.Duration, check func(context.Context) (condition, error)) error {
	const enoughRefusals = 2
	for refusals := 0; ; refusals++ {
		c, err := check(ctx)
		if err != nil {
			return err
		}
		if refusals == enoughRefusals {
			return l.write(ctx, lasts, condition{})
		}
		err = l.write(ctx, lasts, c)
		// This refusal shows that the lock is taken, whatever the reads have said.
		taken := c.ifNoneMatch != nil && answerOf(err).status == http.StatusPreconditionFailed
		if err == nil || taken || transient(err) {
			return err
		}
	}
}

// write makes one attempt to write the lock file.
func (l *lease) write(ctx context.Context, lasts time.Duration, c condition) error {
	until := time.Now().Add(lasts).UTC()
	data, _ := json.Marshal(holder{Host: l.host, Until: until, Run: l.run}) // plain fields cannot fail
	err := l.bucket.put(ctx, lockName, data, c)
	if err == nil {
		l.until = until
	}
	return err
}

// ensure returns nil if the lease is still this run's, and will be for a while.
func (l *lease) ensure(ctx context.Context) error { return l.renew(ctx, leaseLasts/2) }

// renew makes one attempt to extend the lease. It does nothing if the time that is left exceeds the parameter enough.
func (l *lease) renew(ctx context.Context, enough time.Duration) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.lost && time.Until(l.until) > enough {
		return nil
	}
	return l.replace(ctx, leaseLasts, l.confirm)
}

// confirm makes one attempt to verify that no other run has had the lock meanwhile.
func (l *lease) confirm(ctx context.Context) (condition, error) {
	var h holder
	if !l.lost {
		var d download
		if err := l.bucket.fetch(ctx, lockName, &d); err != nil && answerOf(err).code != "NoSuchKey" {
			return condition{}, err
		}
		h = holderIn(&d)
		l.lost = h.Run != l.run
	}
	if l.lost {
		return condition{}, final{fmt.Errorf("%s: %w", l.bucket, errLockLost)}
	}
	return h.unchanged(), nil
}

// release removes the lock, or lets it expire now if the credentials do not permit removing files.
func (l *lease) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, releaseLimit)
	defer cancel()
	_ = l.bucket.retry(ctx, lockName, func() error {
		if _, err := l.confirm(ctx); err != nil {
			return err
		}
		err := l.bucket.remove(ctx, lockName)
		if err != nil && !transient(err) {
			err = l.replace(ctx, -leaseLasts, l.confirm) // the lease then counts as expired even by a clock that is behind
		}
		return err
	})
}
