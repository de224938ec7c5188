package sim

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// A program appends to 200 streams in turn, through nodes whose clocks differ. Dumps of all of them, at every level, must
// neither fail nor doubt, and must show a point in that sequence.
func TestDumpsOfManyStreams(t *testing.T) {
	for off, count := range map[time.Duration]int{time.Millisecond: 6, 30 * time.Millisecond: 200, 50 * time.Second: 6} {
		with := calm(3, func(_, _ int) time.Duration { return 200 * time.Microsecond })
		with.clockHold, with.offsets = clockHold, []time.Duration{0, -off, off}
		stageScene(t, with, func(s *scene) {
			ring := newRing(s, count)
			s.elapse(2 * time.Second)
			var appending sync.WaitGroup
			defer appending.Wait()
			defer s.world.stop()
			appending.Go(ring.run)
			for level := range isolations {
				for _, atOnce := range []int{1, 5, count} { // pg_dump 15 locks one table at a time, and 18 all at once
					ring.dump(newTransaction(s.on(1+(int(level)+atOnce)%3), level), atOnce)
				}
			}
		})
	}
}

// A time service corrects the clocks of the machines one by one, while a program appends to three streams without a pause.
// A statement that reads them all may wait, but must neither fail nor show a state that has not existed.
func TestJoinsDuringClockCorrection(t *testing.T) {
	for _, step := range []time.Duration{5 * time.Millisecond, -5 * time.Millisecond, 400 * time.Millisecond, -400 * time.Millisecond, -3 * time.Second} {
		with := calm(3, func(_, _ int) time.Duration { return time.Millisecond })
		with.clockHold = clockHold
		stageScene(t, with, func(s *scene) {
			ring := newRing(s, 3)
			s.elapse(2 * time.Second)
			var appending sync.WaitGroup
			defer appending.Wait()
			defer s.world.stop()
			appending.Go(ring.run)
			for n := 1; n <= 3; n++ {
				s.setClocks(step, n)
				for i := range 12 {
					s.elapse(150 * time.Millisecond)
					ring.dump(newTransaction(s.on(1+i%3), repeatableRead), len(ring.streams))
				}
			}
		})
	}
}

// A transaction on a member must outlast restarts of all other members. Of the streams that it reads afterwards, one was trimmed
// before its snapshot, and one since then by a retention.
func TestReportOutlastsRestarts(t *testing.T) {
	stageScene(t, calm(3, allNear), func(s *scene) {
		ring := newRing(s, 3)
		appendToAll := func() {
			for i := range ring.streams {
				s.must(ring.appendTo(i))
			}
			s.elapse(time.Second)
		}
		trim := func(d state.Desc) {
			_, err := s.on(2).engine.Trim(s.Context(), engine.TrimRequest{Stream: d.ID, Config: d.Config, First: 2})
			s.must(err)
		}
		appendToAll()
		trim(ring.streams[1])
		appendToAll()
		tx := newTransaction(s.on(1), repeatableRead)
		s.must(tx.pin(s.Context(), ring.streams[:1]))
		s.elapse(time.Second)
		appendToAll()
		s.on(2).engine.Pins.NoteExpired(ring.streams[2].ID, ring.streams[2].Config, 2)
		trim(ring.streams[2])
		for _, n := range []int{2, 3} {
			s.elapse(10 * time.Second)
			s.crash(n)
			s.start(n)
		}
		s.elapse(10 * time.Second)
		s.must(tx.pin(s.Context(), ring.streams[1:]))
		for _, pin := range tx.pins[1:] {
			if pin.First != 2 || pin.Commit != 2 || tx.doubted {
				s.Errorf("stream %d shows the entries %d to %d. Doubted: %v", pin.Stream, pin.First, pin.Commit, tx.doubted)
			}
		}
	})
}

// ring is streams that get an entry one after the other, over and over.
type ring struct {
	*scene
	streams []state.Desc
	writers []*session
}

func newRing(s *scene, streams int) *ring {
	r := &ring{scene: s}
	for i := range streams {
		writer := s.on(1 + i%3)
		d, _, err := writer.catalog.Statements.CreateStream(s.Context(),
			state.CreateRequest{Name: fmt.Sprint("s", i), Members: s.names(1, 2, 3), Options: state.Options{Lease: time.Minute}})
		s.must(err)
		_, _, err = writer.claim(s.Context(), d.Name, engine.Wait)
		s.must(err)
		r.streams, r.writers = append(r.streams, d), append(r.writers, writer)
	}
	return r
}

func (r *ring) appendTo(i int) error {
	answered := make(chan error, 1)
	_, err := r.writers[i].insert(r.Context(), r.streams[i].Name, [][]byte{{1}}, func(a engine.AppendResult) { answered <- a.Err })
	if err != nil {
		return err
	}
	return <-answered
}

func (r *ring) run() {
	for i := 0; !r.world.stopping(); i = (i + 1) % len(r.streams) {
		if err := r.appendTo(i); err != nil {
			r.Error(err)
			return
		}
	}
}

func (r *ring) dump(tx *transaction, atOnce int) {
	for some := range slices.Chunk(r.streams, atOnce) {
		r.must(tx.pin(r.Context(), some))
		r.elapse(100 * time.Microsecond)
	}
	var ends []replication.EntryID
	for _, pin := range slices.Backward(tx.pins) {
		ends = append(ends, pin.Commit)
	}
	if !slices.IsSorted(ends) || ends[len(ends)-1] > ends[0]+1 || tx.doubted {
		r.Errorf("with the offsets %v, %v pins %d at once. Doubted: %v. From the last stream on, the ends are %v",
			r.world.weights.offsets, tx.process, atOnce, tx.doubted, ends)
	}
}
