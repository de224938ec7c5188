package node

import (
	"testing"
	"testing/synctest"
	"time"
)

// The free space must be checked soon after a write, and seldom while nothing is written.
func TestWhenSpaceIsChecked(t *testing.T) {
	const limit, writeAt = 1000, 30 * time.Millisecond
	for _, test := range []struct {
		name  string
		room  Room
		bytes int
		want  time.Duration
	}{
		{"idle", RoomEnough, 0, idleSpaceEvery},
		{"a small write", RoomEnough, 1, writeAt + spaceEvery},
		{"a large write", RoomEnough, limit, writeAt},
		{"idle with little room", RoomLow, 0, spaceEvery},
		{"a large write with little room", RoomLow, limit, writeAt},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := written{limit: limit, some: make(chan struct{}, 1), full: make(chan struct{}, 1)}
			time.AfterFunc(writeAt, func() { w.add(test.bytes) })
			began := time.Now()
			if due := w.awaitCheck(test.room, nil); !due || time.Since(began) != test.want {
				t.Errorf("%s: due is %v after %v, want it after %v", test.name, due, time.Since(began), test.want)
			}
		})
	}
}
