package client

import (
	"math"
	"sync"
	"time"
)

// pace remembers the longest of the recent waits of one kind, so that a timeout can follow the cluster's speed. It is
// safe for concurrent use.
type pace struct {
	mu      sync.Mutex // guards what follows
	longest time.Duration
	at      time.Time
}

const (
	paceHalfLife = 10 * time.Second
	maxPace      = 15 * time.Second
)

func (p *pace) note(waited time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.longest, p.at = max(min(waited, maxPace), p.recentLocked()), time.Now()
}

// recent returns the longest wait, halved once for each paceHalfLife that has passed since that wait.
func (p *pace) recent() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.recentLocked()
}

func (p *pace) recentLocked() time.Duration {
	return time.Duration(float64(p.longest) / math.Exp2(time.Since(p.at).Seconds()/paceHalfLife.Seconds()))
}
