package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

// A node may run for any time, but must end soon after the signal, whatever it waits for.
func TestStopWithin(t *testing.T) {
	for runs, want := range map[time.Duration]error{time.Second: io.EOF, time.Hour + time.Second: io.EOF, 2 * time.Hour: errStopHangs} {
		synctest.Test(t, func(t *testing.T) {
			signal, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			err := stopWithin(signal, time.Minute, slog.New(slog.DiscardHandler), func() error {
				select {
				case <-time.After(runs):
				case <-t.Context().Done():
				}
				return io.EOF
			})
			if !errors.Is(err, want) {
				t.Errorf("a node that runs for %v ends with %v", runs, err)
			}
		})
	}
}
