package decide

import "testing"

// Only a standby that keeps hanging up may lose its directory, and any that stands still must be reported.
func TestStall(t *testing.T) {
	for name, c := range map[string]struct {
		look           func(i int64) Replay
		lasts, rejects bool
	}{
		"idle":         {func(int64) Replay { return Replay{Opened: 1} }, false, false},
		"slow":         {func(i int64) Replay { return Replay{Stands: i%5 != 0, Opened: i, Closed: i} }, false, false},
		"slow feed":    {func(int64) Replay { return Replay{Stands: true, Opened: 2, Closed: 1} }, true, false},
		"paused":       {func(int64) Replay { return Replay{Stands: true, Busy: true, Opened: 1, Closed: 1} }, true, false},
		"full disk":    {func(i int64) Replay { return Replay{Stands: true, Full: true, Opened: i, Closed: i} }, true, false},
		"stays away":   {func(int64) Replay { return Replay{Stands: true, Opened: 1, Closed: 1} }, true, true},
		"keeps asking": {func(i int64) Replay { return Replay{Stands: true, Opened: i + 1, Closed: i} }, true, true},
	} {
		var s Stall
		for i := range int64(99) {
			s = s.Next(c.look(i))
		}
		if s.Lasts() != c.lasts || s.Rejects() != c.rejects {
			t.Errorf("%s: lasts %v, rejects %v", name, s.Lasts(), s.Rejects())
		}
	}
}
