package client

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	maxTogether    = 256         // the most followers that share one statement
	shareBytes     = 16 << 10    // the page size of each follower in a full statement
	pageBytes      = 1 << 20     // the page size if few followers share the statement
	searchPatience = time.Minute // a node that has yet to index a stream may be silent for long
)

// backlog reads pages of entries for the followers of a stream that are behind. All waiting followers share one
// statement. So a follower holds no connection while its program processes entries, and a thousand followers do
// not each open a connection after an outage.
type backlog struct {
	client *Client
	stream stream
	ctx    context.Context
	stop   context.CancelFunc

	mu      sync.Mutex
	waiting []*order
	running bool
	// together is the maximum number of followers in the next statement. Each failure halves this limit, until a
	// statement serves only one follower, which then gets the error.
	together int
}

// order is one follower's request for a page. The backlog owns the order until done is closed.
type order struct {
	ctx context.Context
	cursor
	givenKey *any
	alone    bool // the node refused the order in a shared statement; sent alone, it gets the reason

	page page
	err  error
	done chan struct{}
}

func newBacklog(c *Client, s stream) *backlog {
	ctx, stop := context.WithCancel(c.ctx)
	return &backlog{client: c, stream: s, ctx: ctx, stop: stop, together: maxTogether}
}

// read returns the page after a cursor. If key is not nil, read also stores its text form in from.key.
func (b *backlog) read(ctx context.Context, from *cursor, key *any) (page, error) {
	o := &order{ctx: ctx, cursor: *from, givenKey: key, done: make(chan struct{})}
	b.mu.Lock()
	b.waiting = append(b.waiting, o)
	if !b.running {
		b.running = true
		go b.client.retry(b.ctx, b.stream, b.serve) // it fails only when the followers have left
	}
	b.mu.Unlock()
	select {
	case <-o.done:
		from.key = o.key
		return o.page, o.err
	case <-ctx.Done():
		return page{}, context.Cause(ctx)
	}
}

// serve answers orders until none is left, or a node fails.
func (b *backlog) serve() error {
	for worked := false; ; worked = true {
		orders, maxBytes := b.take()
		if len(orders) == 0 {
			return nil
		}
		var pages []page
		err := b.client.borrow(b.ctx, func(conn *conn) (err error) {
			pages, err = b.readPages(conn, orders, maxBytes)
			return err
		})
		b.answer(orders, pages, err)
		if isTemporary(err) {
			return interruptedIf(worked, err)
		}
	}
}

// take removes the first order from the queue, together with the orders that can share its statement.
func (b *backlog) take() (orders []*order, maxBytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting = slices.DeleteFunc(b.waiting, func(o *order) bool {
		fits := len(orders) == 0 || (len(orders) < b.together && o.goesWith(orders[0]))
		if fits && o.ctx.Err() == nil {
			orders = append(orders, o)
		}
		return fits
	})
	b.running = len(orders) > 0
	return orders, int64(min(pageBytes, shareBytes*b.together/max(len(orders), 1)))
}

func (o *order) goesWith(other *order) bool {
	return !o.alone && !other.alone && (o.givenKey == nil) == (other.givenKey == nil)
}

func (b *backlog) readPages(conn *conn, orders []*order, maxBytes int64) (_ []page, err error) {
	var described page // for the type of the key
	var cursors []cursor
	for _, o := range orders {
		if o.givenKey != nil && o.key == nil && described.schema.columns == nil {
			from := cursor{at: o.at, fromOldest: o.fromOldest || len(orders) > 1} // a bad position must not fail the others
			if described, err = b.stream.emptyPage(conn, from); err != nil {
				return nil, err
			}
		}
		if o.givenKey != nil && o.key == nil {
			if o.key, err = described.schema.keyText(*o.givenKey); err != nil {
				return nil, fmt.Errorf("cannot follow a key of stream %q: %w", string(b.stream), err)
			}
		}
		cursors = append(cursors, o.cursor)
	}
	conn.watch(probeAfter, searchPatience)
	return b.stream.readEach(conn, cursors, maxBytes)
}

// answer completes the orders that got a page or a final error, and queues the others again. An order that has
// failed goes to the back, so that it does not hold up the others.
func (b *backlog) answer(orders []*order, pages []page, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case err == nil:
		b.together = min(2*b.together, maxTogether)
	case len(orders) > 1:
		b.together, pages = len(orders)/2, nil
	default:
		pages = []page{{}}
	}
	for i, p := range pages {
		if o := orders[i]; isTemporary(err) || (err == nil && p.schema.columns == nil) {
			o.alone, b.waiting = err == nil, append(b.waiting, o)
		} else {
			o.page, o.err = p, err
			close(o.done)
		}
	}
	b.waiting = slices.Concat(orders[len(pages):], b.waiting)
}
