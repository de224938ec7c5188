// Package cpuload measures how busy the processors of the machine are, with the work of all processes.
//
// To test it: go test ./internal/cpuload
package cpuload

import (
	"fmt"
	"os"
	"sync"
	"time"
)

// Meter reads Linux's /proc/stat. The zero value is ready, and any goroutine may use it.
type Meter struct {
	mu    sync.Mutex // guards the fields below
	at    time.Time
	last  ticks
	share float64
}

// interval is the shortest time between two samples. The kernel counts in steps of 10 ms.
const interval = 200 * time.Millisecond

// Share returns the share of processor time that was not idle between the last two samples; 0 if that is not known.
func (m *Meter) Share() float64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.at) >= interval {
		text, _ := os.ReadFile("/proc/stat") // other systems have no such file
		now := parse(string(text))
		m.at, m.last, m.share = time.Now(), now, now.shareSince(m.last)
	}
	return m.share
}

type ticks struct{ busy, idle int64 }

func parse(stat string) ticks {
	var user, nice, system, idle, iowait, irq, softirq, steal int64
	_, err := fmt.Sscanf(stat, "cpu %d %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &iowait, &irq, &softirq, &steal)
	if err != nil {
		return ticks{}
	}
	return ticks{busy: user + nice + system + irq + softirq + steal, idle: idle + iowait}
}

func (t ticks) shareSince(before ticks) float64 {
	busy, idle := max(0, t.busy-before.busy), max(0, t.idle-before.idle)
	return float64(busy) / float64(max(1, busy+idle))
}
