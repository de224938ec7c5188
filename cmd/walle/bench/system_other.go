//go:build !linux

package bench

import (
	"time"
)

func pause(d time.Duration) { time.Sleep(d) }

func writtenToDisk(string) uint64 { return 0 }
