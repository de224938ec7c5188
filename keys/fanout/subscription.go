package fanout

import (
	"context"

	"github.com/walle-log/walle/replication"
)

// Subscription is one follower's share of a reader. One goroutine at a time uses it.
type Subscription struct {
	req     Request
	reader  *reader
	first   replication.EntryID
	changed chan struct{} // has an element if Next may find something new

	// The reader's mutex guards these.
	queue      []replication.EntryID
	endedAfter replication.EntryID // the last entry that the subscription covers; set when it ends
}

// News is what a reader has found for a subscription since the previous News.
type News struct {
	IDs    []replication.EntryID // all wanted entries up to Passed, in ascending order
	Passed replication.EntryID
	Ended  bool // the subscription covers no entry after Passed
}

// First is the first entry that the subscription covers.
func (s *Subscription) First() replication.EntryID { return s.first }

// Next waits for a wanted entry, or for the end of the subscription. ok is false if ctx ends first; nothing is lost then.
func (s *Subscription) Next(ctx context.Context) (news News, ok bool) {
	for {
		if news = s.take(); len(news.IDs) > 0 || news.Ended {
			return news, true
		}
		select {
		case <-s.changed:
		case <-ctx.Done():
			return News{}, false
		}
	}
}

func (s *Subscription) take() News {
	r := s.reader
	r.mu.Lock()
	defer r.mu.Unlock()
	ids := s.queue
	s.queue = nil
	if !r.active[s] {
		return News{IDs: ids, Passed: s.endedAfter, Ended: true}
	}
	return News{IDs: ids, Passed: r.passed}
}

func (s *Subscription) wake() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// Close ends the subscription. If it was the reader's last one, Close cancels the reader's scan and waits for the
// reader's goroutine.
func (s *Subscription) Close() {
	if s.reader.leave(s) {
		<-s.reader.done
	}
}
