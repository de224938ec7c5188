//go:build !linux

package bench

import (
	"errors"
	"time"
)

func pause(d time.Duration) { time.Sleep(d) }

func writtenToDisk(string) uint64 { return 0 }

func mountDisk(string, int64) (unmount func() error, err error) { return nil, errors.ErrUnsupported }
