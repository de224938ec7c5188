package store_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/tools/longtest"
)

// patterns are ways in which a node is used for months. Each one gives Pebble's levels another shape.
var patterns = []struct {
	name string
	run  func(*workload)
}{
	{"one after another", func(w *workload) {
		for w.continues() {
			w.load(w.create(), w.between(2, 10)*memTable)
		}
	}},
	{"newest first", func(w *workload) {
		streams := w.createMany(int(w.flushes))
		for i := len(streams) - 1; w.continues(); i-- {
			w.load(streams[i], w.between(2, 10)*memTable)
		}
	}},
	{"one for each day", func(w *workload) {
		for week := w.createMany(7); w.continues(); week = append(week[1:], w.create()) {
			for range w.between(4, 16) {
				w.load(week[6], memTable/w.between(1, 8))
				w.append(week[5], 1, 100) // a late event of the day before
				w.idle(11 * time.Minute)
			}
			w.drop(week[0])
		}
	}},
	{"one hot among cold ones", func(w *workload) {
		streams := w.createMany(longtest.Or(300, 3000))
		for hot := w.pick(streams); w.continues(); {
			w.load(hot, memTable/16)
			w.append(w.pick(streams), 1, 100)
			if hot.bytes > 30*memTable {
				w.trim(hot, 20*memTable)
			}
		}
	}},
	{"moves", func(w *workload) {
		for streams := w.createMany(20); w.continues(); {
			s := w.pick(streams)
			w.drop(s)
			w.idle(time.Duration(w.between(0, 20)) * time.Second)
			w.host(s)
			for range w.between(1, 16) {
				w.load(s, memTable/4)
				w.append(w.pick(streams), 1, 100)
			}
		}
	}},
	{"trims", func(w *workload) {
		for streams := w.createMany(100); w.continues(); {
			s := w.pick(streams)
			w.append(s, 2, 1000)
			if retention := int(s.id%10) * memTable / 20; s.bytes > retention+memTable/20 {
				w.trim(s, retention)
			}
		}
	}},
	{"short-lived streams", func(w *workload) {
		for lasting := w.create(); w.continues(); {
			s := w.create()
			w.append(s, w.between(0, 20), 500)
			w.append(lasting, 1, 2000)
			w.drop(s)
		}
	}},
	{"drops before restarts", func(w *workload) {
		for w.continues() {
			lasting, dropped := w.create(), w.create()
			w.load(lasting, memTable/4)
			w.load(dropped, w.between(5, 40)*memTable)
			w.drop(dropped)
			w.restart()
		}
	}},
	{"tiny and huge entries", func(w *workload) {
		for streams := w.createMany(8); w.continues(); {
			w.append(w.pick(streams), w.between(1, 500), w.between(0, 8))
			s := w.pick(streams)
			w.append(s, 1, memTable/w.between(1, 8))
			w.trim(s, 8*memTable)
		}
	}},
}

// In whatever order streams are written and deleted, writes must go on, and the files, memory, space and cost of reads
// must stay in proportion to what is stored.
func TestPatterns_Slow(t *testing.T) {
	longtest.Slow(t)
	for _, p := range patterns {
		t.Run(p.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorkload(t, 0, longtest.Or[int64](120, 1000))
				defer func() { closeStore(t, w.store) }()
				p.run(w)
				w.checkAtRest()
			})
		})
	}
}
