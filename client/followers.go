package client

import (
	"context"
	"iter"
	"sync"
	"sync/atomic"
)

// followers coordinates a client's followers of one stream. Each follower reads pages through the backlog until it
// has reached the tail, and then takes its entries from the common feed. A follower that falls behind the feed
// reads pages again. Entry ids have no holes, so a position is enough to switch between the two sources without a
// gap.
//
// Most programs have only one follower of a stream. So one follower without a key bypasses all this and reads from
// its own connection, which is faster when it is behind.
type followers struct {
	client    *Client
	stream    stream
	count     int // guarded by Client.mu
	hasDirect atomic.Bool
	backlog   *backlog

	mu   sync.Mutex
	feed *feed // the newest feed
}

// follow is Follow, or FollowKey if key is not nil.
func (c *Client) follow(ctx context.Context, s stream, key *any, after Position) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		all, leave := c.followersOf(s)
		defer leave()
		if key == nil && all.hasDirect.CompareAndSwap(false, true) {
			defer all.hasDirect.Store(false)
			c.entries(ctx, s, after, forever)(yield)
			return
		}
		c.iterate(ctx, s, after, forever, yield, func(r *reader) error { return all.serve(r, key) })
	}
}

func (c *Client) followersOf(s stream) (all *followers, leave func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.followers[s] == nil {
		c.followers[s] = &followers{client: c, stream: s, backlog: newBacklog(c, s)}
	}
	all = c.followers[s]
	all.count++
	return all, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		all.count--
		if all.count == 0 {
			delete(c.followers, s)
			all.backlog.stop()
		}
	}
}

// serve runs one follower's loop.
func (all *followers) serve(r *reader, key *any) error {
	if err := all.stream.check(); err != nil {
		return err
	}
	for {
		next, err := all.backlog.read(r.ctx, &r.cursor, key)
		if err != nil {
			return err
		}
		for _, e := range next.entries {
			e.complete(next.end.Stream, next.schema.versioned)
			if err := r.pass(e); err != nil {
				return err
			}
		}
		r.at, r.fromOldest = next.end, false
		if next.end.Entry >= next.tail {
			if err := all.serveFromFeed(r, next.schema, next.wanted); err != errLeftFeed {
				return err
			}
		}
	}
}

func (all *followers) serveFromFeed(r *reader, sc schema, wanted filter) error {
	f := all.join(sc, r.at)
	defer all.leave(f)
	for {
		e, err := f.next(r.ctx, &r.at, wanted)
		if err != nil {
			return err
		}
		if !r.yield(e, nil) {
			return errBreak
		}
	}
}

// join returns a feed of the given schema. If there is none, it starts a feed that begins after the given position.
func (all *followers) join(sc schema, after Position) *feed {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.feed == nil || !all.feed.schema.equal(sc) || all.feed.hasEnded() {
		ctx, stop := context.WithCancel(context.Background())
		all.feed = newFeed(sc, after, stop)
		go all.client.entries(ctx, all.stream, after, forever)(all.feed.add)
	}
	all.feed.users++
	return all.feed
}

func (all *followers) leave(f *feed) {
	all.mu.Lock()
	defer all.mu.Unlock()
	f.users--
	if f.users > 0 {
		return
	}
	f.stop()
	if all.feed == f {
		all.feed = nil
	}
}
