package client

import (
	"context"
	"iter"
	"sync"
)

// batches follows a stream, and yields the entries that have arrived, up to limit at a time. It never waits for a batch
// to fill. A batch is valid until the next one.
func (c *Client) batches(ctx context.Context, s stream, after Position, limit int) iter.Seq2[[]Entry, error] {
	if limit > 1 {
		return func(yield func([]Entry, error) bool) { c.readAhead(ctx, s, after, limit, yield) }
	}
	return func(yield func([]Entry, error) bool) {
		batch := make([]Entry, 1)
		c.entries(ctx, s, after, forever)(func(e Entry, err error) bool {
			batch[0] = e
			return yield(batch, err)
		})
	}
}

// readAhead collects the next batch while yield works on the last one.
func (c *Client) readAhead(ctx context.Context, s stream, after Position, limit int, yield func([]Entry, error) bool) {
	var reading sync.WaitGroup
	defer reading.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	arrived := make(chan Entry, limit)
	var failure error // set before arrived is closed
	reading.Go(func() {
		defer close(arrived)
		for e, err := range c.entries(ctx, s, after, forever) {
			if err != nil {
				failure = err
				return
			}
			select {
			case arrived <- e:
			case <-ctx.Done():
			}
		}
	})
	for first := range arrived {
		batch := gather(first, arrived, limit)
		if ctx.Err() == nil && !yield(batch, nil) {
			return
		}
	}
	yield(nil, failure)
}

// gather returns the value first, followed by the values that are already waiting in the channel. It returns at most
// limit values. The channel must have no other receiver.
func gather[T any](first T, waiting <-chan T, limit int) []T {
	list := []T{first}
	for len(list) < limit && len(waiting) > 0 {
		list = append(list, <-waiting)
	}
	return list
}
