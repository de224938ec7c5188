package fanout

import (
	"sync"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// Topic is what the subscriptions of one reader have in common.
type Topic struct {
	Stream replication.StreamID
	Column int // the key's column, numbered as for row.Field
	// Config is part of the topic so that a follower that starts after a recovery does not share a reader of the
	// former history.
	Config replication.ConfigNumber
}

// Request describes a subscription.
type Request struct {
	Topic
	Keys [][]byte // the wanted keys, as rows store them
	// Last is the last entry that the follower wants, or 0 for no limit. The subscription reports that entry even if
	// it has none of the Keys.
	Last replication.EntryID
	// Queue is how many ids may wait for the follower.
	Queue int
	// Open is called if the topic has no reader yet. It must not wait. It returns a scan that follows the stream,
	// beginning after the entry that the scan's Commit reports.
	Open func() engine.Scanner
}

// Hub holds the readers of one node. The zero value is ready to use, and is safe for concurrent use. A Hub needs no
// Close, because a reader ends with its last subscription.
type Hub struct {
	mu      sync.Mutex // guards readers; it is locked before the mutex of a reader
	readers map[Topic]*reader
}

// Subscribe begins a subscription, which the caller must close.
func (h *Hub) Subscribe(req Request) *Subscription {
	s := &Subscription{req: req, changed: make(chan struct{}, 1)}
	h.mu.Lock()
	defer h.mu.Unlock()
	if r := h.readers[req.Topic]; r != nil && r.join(s) {
		return s
	}
	if h.readers == nil {
		h.readers = make(map[Topic]*reader)
	}
	h.readers[req.Topic] = startReader(s, h.forget)
	return s
}

// forget removes a reader that has ended, unless a newer one has taken its place.
func (h *Hub) forget(r *reader) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.readers[r.topic] == r {
		delete(h.readers, r.topic)
	}
}
