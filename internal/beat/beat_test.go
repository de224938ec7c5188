package beat

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLoopsMeet(t *testing.T) {
	for _, offset := range []time.Duration{-400 * time.Millisecond, 0, 400 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			want := time.Now().Add(time.Second)
			time.Sleep(time.Second + offset)
			for range 3 {
				want = want.Add(time.Second)
				if at := <-After(time.Second); !at.Equal(want) {
					t.Fatalf("from an offset of %v it fires at %v, want %v", offset, at, want)
				}
				time.Sleep(100 * time.Millisecond) // the loop's work
			}
		})
	}
}
