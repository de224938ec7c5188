package store

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPausesFollowTheWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := pauses{since: time.Now()}
		for _, step := range []struct {
			work   time.Duration
			factor int
			want   time.Duration
		}{
			{minRun, 3, 0},
			{minRun, 3, 6 * minRun}, // for both runs
			{2 * minRun, 0, 0},
			{time.Second, 1, maxPause},
		} {
			<-time.After(step.work)
			before := time.Now()
			if p.take(step.factor); time.Since(before) != step.want {
				t.Errorf("%+v: paused for %v", step, time.Since(before))
			}
		}
	})
}

func TestFlushPausesOnlyWhileItIsAheadOfAppends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := flushPace{limit: 100}
		expect := func(when string, want int) {
			t.Helper()
			if got := p.pauseFactor(); got != want {
				t.Errorf("%s: factor %d, want %d", when, got, want)
			}
		}
		p.batchApplied(150)
		p.memtableFull()
		p.flushBegins(1)
		expect("at the beginning", flushPauseFactor)
		<-time.After(2 * idleAfter)
		expect("without appends", 0)
		p.batchApplied(100)
		expect("up to the limit", flushPauseFactor)
		p.batchApplied(1)
		expect("beyond the limit", 0)
		p.memtableFull()
		expect("while a second memtable waits", 0)
		p.flushBegins(1)
		expect("in the next flush", flushPauseFactor)
		p.flushBegins(2)
		expect("in a flush of two", 0)
	})
}
