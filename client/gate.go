package client

import (
	"context"
	"sync/atomic"
	"time"
)

// gate is a semaphore that lets a few goroutines work at a time, so that a burst of queries shares a few
// connections.
//
// Each working goroutine holds one place of the gate. If its work is slow, it loses that place and continues without
// one, because a stream without a majority must not hold up the others. If all work is slow, because the cluster is far
// away or overloaded, places are kept longer, so that only about four times as many goroutines work as there are
// places.
type gate struct {
	places chan struct{}
	took   atomic.Int64 // how long the slowest of the recent pieces of work has taken
}

// These constants bound the time for which a goroutine keeps its place in the gate.
const (
	minGateTime = 50 * time.Millisecond
	maxGateTime = time.Second
)

func newGate(places int) *gate { return &gate{places: make(chan struct{}, places)} }

// enter waits for a place, or for the end of ctx.
func (g *gate) enter(ctx context.Context) (leave func()) {
	select {
	case g.places <- struct{}{}:
	case <-ctx.Done():
		return func() {}
	}
	began := time.Now()
	slow := time.AfterFunc(min(max(time.Duration(g.took.Load())/4, minGateTime), maxGateTime), func() { <-g.places })
	return func() {
		g.took.Store(max(int64(time.Since(began)), g.took.Load()/4*3))
		if slow.Stop() {
			<-g.places
		}
	}
}
