package store

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// pauseAfter returns how long a write pauses after so much work, at the end of which a batch arrives if busy is set.
func pauseAfter(t *testing.T, p *pace, file vfs.File, work time.Duration, busy bool) time.Duration {
	t.Helper()
	<-time.After(work)
	if busy {
		p.batchApplied(0)
	}
	before := time.Now()
	if _, err := file.Write([]byte("block")); err != nil {
		t.Fatal(err)
	}
	return time.Since(before)
}

func TestCompactionsPauseUnlessTheyAreBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := pacedFS{vfs.NewMem(), new(pace)}
		create := func(name string) vfs.File {
			file, err := fs.Create(name, compactionOutput)
			if err != nil {
				t.Fatal(err)
			}
			return file
		}
		expect := func(when string, file vfs.File, work time.Duration, busy bool, want time.Duration) {
			t.Helper()
			if got := pauseAfter(t, fs.pace, file, work, busy); got != want {
				t.Errorf("%s: paused for %v, want %v", when, got, want)
			}
		}
		const run = minRun * 3 / 2
		table := create("1.sst")
		expect("without appends", table, run, false, shortPause*run)
		expect("after little work", table, run/2, true, 0)
		expect("after as much again", table, run/2, true, longPause*run)
		expect("after a long wait for a processor", table, time.Second, true, maxPause)
		blob := create("2.blob")
		expect("beside a second compaction", blob, run, true, 0)
		if err := table.Close(); err != nil {
			t.Fatal(err)
		}
		expect("in a rewrite of values", blob, run, true, shortPause*run)
	})
}

func TestFlushPausesOnlyWhileItIsAheadOfAppends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := pace{hurryAt: 100}
		expect := func(when string, want int) {
			t.Helper()
			if got := p.flushPause(); got != want {
				t.Errorf("%s: pause %d, want %d", when, got, want)
			}
		}
		p.batchApplied(150)
		p.flushBegins()
		expect("at the beginning", firstFlushPause)
		<-time.After(2 * idleAfter)
		expect("without appends", noPause)
		p.batchApplied(75)
		expect("on the way to the limit", firstFlushPause/4)
		p.batchApplied(50)
		expect("beyond the limit", noPause)
		p.flushBegins()
		expect("in the next flush", firstFlushPause)
		p.urgent.Store(true)
		expect("with a long backlog", noPause)
	})
}
