package sim

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/sequencer"
	"github.com/walle-log/walle/tools/longtest"
)

// awaitDecided waits until the requests with the timeout of req have expired, and then for the answer to req, which has
// no rows, and so follows all that the sequencer has taken.
func awaitDecided(ctx context.Context, service *sequencer.Service, req sequencer.Request) (err error) {
	time.Sleep(req.Timeout + time.Second)
	req.DryRun = true
	for range 3 { // such a request is safe to repeat
		done := make(chan sequencer.Result, 1)
		if err := service.NewSession().Append(ctx, req, func(r sequencer.Result) { done <- r }); err != nil {
			return err
		}
		if err = (<-done).Err; engine.KindOf(err) != engine.KindUnknown {
			break
		}
	}
	return err
}

// A request that reaches the sequencer after awaitDecided has returned must not be appended. One that arrives a little after
// its timeout may be, and then reads must find it.
func TestSequencerDropsLateRequest(t *testing.T) {
	for late, want := range map[time.Duration]int64{2500 * time.Millisecond: 4, 8 * time.Second: 3} {
		withShared(t, 2*time.Millisecond, func(s *sharing) {
			s.must(s.append(3, s.next(0)))
			req := s.next(0)
			req.Timeout = 2 * time.Second
			if r := s.abandonInBrokenPipe(3, req, late); engine.KindOf(r.Err) != engine.KindUnknown {
				s.Fatalf("the append in a broken pipe: %v", r.Err)
			}
			// On the sequencer's node: another one would take the idle stream over, and that alone ends the pipe.
			settle := sequencer.Request{Stream: s.desc.ID, Name: "s", Timeout: req.Timeout}
			if err := awaitDecided(s.Context(), s.nodes[0].process.shared(), settle); err != nil {
				s.Fatal(err)
			}
			settled, err := s.nodes[0].engine.Bounds(s.Context(), s.desc.ID, s.desc.Config)
			time.Sleep(2 * late) // the news of the break is slower still
			synctest.Wait()
			if r := s.must(s.append(1, s.next(0))); err != nil || r.First != settled.Commit+1 || r.Versions[0] != want {
				s.Errorf("%v late: settled at entry %d (%v), then came entry %d with version %d, want %d",
					late, settled.Commit, err, r.First, r.Versions[0], want)
			}
		})
	}
}

// awaitDecided must outlast a sequencer that is cut off, and then that one's entries must never commit.
func TestSequencerIsSettledByAnother(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		s.must(s.append(1, s.next(0)))
		mend := cutOff(s.nodes[0].process.host)
		req := s.next(0)
		req.Timeout = 3 * time.Second
		stranded := s.start(s.nodes[0].process.shared().NewSession(), req)
		settle := sequencer.Request{Stream: s.desc.ID, Name: "s", Timeout: req.Timeout}
		err := awaitDecided(s.Context(), s.nodes[1].process.shared(), settle)
		mend()
		if r := <-stranded; err != nil || r.Err == nil {
			s.Errorf("awaitDecided ends with %v, and the append before it with %v", err, r.Err)
		}
		if r := s.must(s.append(1, s.next(0))); r.First != 3 {
			s.Errorf("the next append is entry %d, want 3", r.First)
		}
	})
}

// A pipe that is so old that its deadlines arrive too early must be replaced, without failing an append.
func TestSequencerPipeAges_Slow(t *testing.T) {
	longtest.Slow(t)
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		req := s.next(0)
		req.Timeout = 200 * time.Millisecond
		for range 70 {
			s.must(s.append(0, s.next(1)))
			s.must(s.append(3, req))
			time.Sleep(20 * time.Second)
		}
	})
}
