package main

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/tools/nemesis/history"
)

// A stream of the cluster under test, with its record.
type stream struct {
	*history.Stream
	replicas  int
	trims     bool         // it is trimmed now and then
	relayed   bool         // see program.relay
	keyed     bool         // it is shared, and has a key
	idle      bool         // see fillDormant
	large     bool         // see appendLarge
	nextLarge atomic.Int64 // when its next large group is due
	released  atomic.Int64 // when it was released; 0 if it is claimed, or its lease has to expire
	writer    atomic.Int64 // the node of the last successful claim, or of the sequencer; 0 before
	trimmed   atomic.Int64 // the highest trim that was requested
	acks      atomic.Int64 // appends that were acknowledged
	stats     *stats

	mu   sync.Mutex // guards what follows
	hits []hit      // faults after which no append has been acknowledged yet
}

// A hit is a fault that affects the stream's writer.
type hit struct {
	kind string
	at   time.Duration
}

func (s *stream) hit(kind string, at time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hits = append(s.hits, hit{kind, at})
}

// writers returns the node of the stream's writer, if it has one.
func (s *stream) writers() []int {
	if n := int(s.writer.Load()); n != 0 {
		return []int{n}
	}
	return nil
}

// suffers reports whether no append has been acknowledged since the last hit.
func (s *stream) suffers() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.hits) > 0
}

// acknowledged ends the hits that happened before the append was called.
func (s *stream) acknowledged(done history.Span) {
	s.acks.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	var rest []hit
	for _, h := range s.hits {
		if h.at > done.Call {
			rest = append(rest, h)
			continue
		}
		s.stats.count(func() { s.stats.recovered[h.kind] = append(s.stats.recovered[h.kind], done.Return-h.at) })
	}
	s.hits = rest
}
