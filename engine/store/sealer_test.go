package store

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// With one append a second, each is sealed after a period, and the other changes cost no write until the appends end.
func TestSealerSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []string
		s, began := sealer{changes: make(chan struct{}, 1)}, time.Now()
		s.start(250*time.Millisecond, func(all bool) { got = append(got, fmt.Sprint(time.Since(began), " ", all)) })
		for range 2 {
			s.changed(true)
			time.Sleep(600 * time.Millisecond)
			s.changed(false)
			time.Sleep(410 * time.Millisecond)
		}
		time.Sleep(time.Minute - time.Since(began))
		s.changed(false)
		s.stop()
		if want := []string{"250ms false", "1.25s false", "2.5s true", "1m0s true"}; !slices.Equal(got, want) {
			t.Fatalf("seals %q, want %q", got, want)
		}
	})
}
