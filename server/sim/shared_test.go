package sim

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// sharing is a cluster of four nodes without faults. The first three have the shared stream s, and n1 is its sequencer.
type sharing struct {
	*testing.T
	nodes []*session
	desc  state.Desc
}

func withShared(t *testing.T, trip time.Duration, test func(*sharing), changes ...func(*weights)) {
	synctest.Test(t, func(t *testing.T) {
		w := calm(4, func(_, _ int) time.Duration { return trip })
		w.shared, w.keyed, w.limits.CacheBytes = true, true, 400
		w.consumed = true // so that disks can fill
		for _, change := range changes {
			change(&w)
		}
		nodes, shut := startWorld(1, w)
		defer shut()
		req := state.CreateRequest{Name: "s", Members: []string{"n1", "n2", "n3"}}
		req.Schema = nodes[0].process.host.world.schema()
		desc, _, err := nodes[0].catalog.Statements.CreateStream(t.Context(), nodes[0].process.host.world.share(req, 0))
		if err != nil {
			t.Fatal(err)
		}
		s := &sharing{t, nodes, desc}
		s.must(s.append(0, s.next(0)))
		test(s)
	})
}

// elapse lets simulated time pass.
func (s *sharing) elapse(d time.Duration) { time.Sleep(d) }

// next returns a request for the next version of a key.
func (s *sharing) next(key int) sequencer.Request {
	return s.rows(sequencer.Fail, s.row(key, 0, 0))
}

// row returns a row with one of the keys 0 to 4.
func (s *sharing) row(key int, version int64, data int) []byte {
	return sharedRow(s.desc.Schema, payload{statement: key + keyCount*data}, version)
}

func (s *sharing) rows(mode sequencer.OnConflict, rows ...[]byte) sequencer.Request {
	modes := slices.Repeat([]sequencer.OnConflict{mode}, len(rows))
	return sequencer.Request{Stream: s.desc.ID, Name: "s", Rows: rows, OnConflict: modes}
}

func (s *sharing) append(node int, req sequencer.Request) sequencer.Result {
	return <-s.start(s.nodes[node].process.shared().NewSession(), req)
}

func (s *sharing) start(session *sequencer.Session, req sequencer.Request) <-chan sequencer.Result {
	result := make(chan sequencer.Result, 1)
	if err := session.Append(s.Context(), req, func(r sequencer.Result) { result <- r }); err != nil {
		result <- sequencer.Result{AppendResult: engine.AppendResult{Err: err}}
	}
	return result
}

func (s *sharing) must(r sequencer.Result) sequencer.Result {
	s.Helper()
	if r.Err != nil {
		s.Fatalf("%v: %+v", r.Err, *r.Err.(*engine.Error))
	}
	return r
}

// load appends on all nodes but n1 while disturb runs, and for two seconds afterwards. It returns the errors, and the
// longest time between two successes of a node.
func (s *sharing) load(disturb func()) (errs []error, pause time.Duration) {
	var mu sync.Mutex
	var clients sync.WaitGroup
	end := time.Now().Add(time.Hour)
	for node := 1; node < len(s.nodes); node++ {
		clients.Go(func() {
			for last, more := time.Now(), true; more; time.Sleep(20 * time.Millisecond) {
				r := s.append(node, s.next(node))
				mu.Lock()
				pause, more = max(pause, time.Since(last)), time.Now().Before(end)
				if r.Err == nil {
					last = time.Now()
				} else {
					errs = append(errs, r.Err)
				}
				mu.Unlock()
			}
		})
	}
	time.Sleep(200 * time.Millisecond)
	disturb()
	mu.Lock()
	end = time.Now().Add(2 * time.Second)
	mu.Unlock()
	clients.Wait()
	return errs, pause
}

// Appends must go on within 1.5 s of the loss of the sequencer's node, and only those in flight may fail.
func TestSequencerIsLost(t *testing.T) {
	for name, lose := range map[string]func(*host) (undo func()){"crash": lose, "cut off": cutOff} {
		t.Run(name, func(t *testing.T) {
			withShared(t, 2*time.Millisecond, func(s *sharing) {
				var undo func()
				errs, pause := s.load(func() { undo = lose(s.nodes[0].process.host) })
				undo()
				s.Logf("appends pause for %v", pause)
				known := func(err error) bool { return engine.KindOf(err) != engine.KindUnknown }
				if pause > 1500*time.Millisecond || len(errs) >= len(s.nodes) || slices.ContainsFunc(errs, known) {
					s.Errorf("appends pause for %v, and fail with %v", pause, errs)
				}
			})
		})
	}
}

// A sequencer that stops, or whose node is drained, must fail no append of another node, and leave no lease to wait for.
func TestSequencerHandsOver(t *testing.T) {
	for name, leave := range map[string]func(*sharing){
		"stop": func(s *sharing) {
			s.nodes[0].process.host.shut()
			s.nodes[0].process.host.start()
		},
		"drain": func(s *sharing) {
			c, n1 := s.nodes[1].catalog, s.nodes[0].process.host.self
			if _, err := c.Statements.ChangeNode(s.Context(), n1.Name, state.NodeDraining, false); err != nil {
				s.Error(err)
			}
			for !c.Snapshot().Drained(n1.ID) {
				<-c.Watch()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withShared(t, 2*time.Millisecond, func(s *sharing) {
				if errs, pause := s.load(func() { leave(s) }); errs != nil || pause > 300*time.Millisecond {
					s.Errorf("appends pause for %v, and fail with %v", pause, errs)
				}
				if s.nodes[0].engine.HasClaim(s.desc.ID) {
					s.Error("n1 is still the sequencer")
				}
			})
		})
	}
}

// A node that cannot reach the sequencer must say which appends may have happened, and send none behind them.
func TestSequencerIsOutOfReach(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		s.must(s.append(3, s.next(0)))
		defer cutOff(s.nodes[3].process.host)()
		session, req := s.nodes[3].process.shared().NewSession(), s.next(0)
		req.Timeout = 2 * time.Second
		sent := s.start(session, req)
		time.Sleep(time.Second)
		held := s.start(session, req)
		if r := <-sent; engine.KindOf(r.Err) != engine.KindUnknown {
			s.Errorf("the append that was sent: %v", r.Err)
		}
		for _, r := range []sequencer.Result{<-held, <-s.start(session, req)} {
			if !errors.Is(r.Err, sequencer.ErrBehind) {
				s.Errorf("an append behind it: %v", r.Err)
			}
		}
		session.Resume()
		if r := <-s.start(session, req); engine.KindOf(r.Err) != engine.KindNoQuorum {
			s.Errorf("an append after Resume: %v", r.Err)
		}
	})
}

// An append must take one round trip on the sequencer's node and two elsewhere, and an idle stream must cost nothing.
func TestSequencerRoundTrips(t *testing.T) {
	withShared(t, roundTrip, func(s *sharing) {
		takes := func(what string, node, trips int) {
			began := time.Now()
			s.must(s.append(node, s.next(0)))
			if took := time.Since(began); took >= time.Duration(trips)*roundTrip+roundTrip/2 {
				s.Errorf("%s takes %.1f round trips, want %d", what, float64(took)/float64(roundTrip), trips)
			}
		}
		takes("an append on the sequencer's node", 0, 1)
		takes("the first on another member", 1, 4)
		takes("the next", 1, 2)
		time.Sleep(3 * time.Second)
		if holders, known := s.nodes[1].engine.Status.Holders(s.Context(), s.desc.ID, s.desc.Config, status.HolderSearch{}); holders != nil || !known {
			s.Errorf("the lease of an idle stream is renewed by %v", holders)
		}
		takes("an append after a gap in the lease", 0, 3)
		time.Sleep(31 * time.Second)
		if s.nodes[0].engine.HasClaim(s.desc.ID) {
			s.Error("an idle stream keeps its sequencer")
		}
	})
}

// A sequencer on another node must follow the option retries as soon as its change has returned.
func TestSequencerRowRetries(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		first := s.row(1, 1, 7)
		s.must(s.append(3, s.rows(sequencer.SkipSame, first)))
		for _, option := range []state.Switch{state.On, state.Off} {
			change := catalog.AlterRequest{Name: "s", Options: state.Options{RowRetries: option}}
			if _, err := s.nodes[3].catalog.Statements.AlterStream(s.Context(), change); err != nil {
				s.Fatal(err)
			}
			r := s.append(3, s.rows(sequencer.SkipSame, first, s.row(2, 0, 8)))
			if (option == state.On) != (r.First != 0) || (option == state.Off) != sequencer.IsConflict(r.Err) {
				s.Errorf("with option %d, a batch that has grown gets versions %v, error %v", option, r.Versions, r.Err)
			}
		}
	})
}

// With MustCompare, nothing may be appended beside a row that is skipped without a comparison.
func TestSequencerMustCompare(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		s.must(s.append(3, s.rows(sequencer.Fail, s.row(1, 1, 7), s.row(1, 2, 7))))
		if _, err := s.nodes[0].trim(s.Context(), "s", 3); err != nil {
			s.Fatal(err)
		}
		for _, must := range []bool{true, false} {
			req := s.rows(sequencer.SkipSame, s.row(1, 1, 8), s.row(1, 3, 8))
			req.MustCompare = must
			if r := s.append(3, req); !r.Unchecked || (r.First == 0) != must {
				s.Errorf("MustCompare is %t, and the result is %+v", must, r)
			}
		}
	})
}

// Each row of the table of versions must hold, on another node than the sequencer's, and with a cache that is too small.
func TestSequencerVersions(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		const fail, same, known = sequencer.Fail, sequencer.SkipSame, sequencer.SkipKnown
		check := func(want string, req sequencer.Request) {
			s.Helper()
			r := s.append(3, req)
			got := fmt.Sprint(r.Versions, " from ", r.First)
			if e, ok := errors.AsType[*sequencer.VersionError](r.Err); ok && e.Partial {
				got = fmt.Sprintf("%v: row %d, at %d, partial", engine.KindOf(r.Err), e.Row, e.Current)
			} else if ok {
				got = fmt.Sprintf("%v: row %d, at %d, differs %t", engine.KindOf(r.Err), e.Row, e.Current, e.Differs)
			} else if r.Err != nil {
				got = engine.KindOf(r.Err).String()
			} else if r.Unchecked {
				got += ", unchecked"
			}
			if got != want {
				s.Errorf("got %q, want %q", got, want)
			}
		}
		check("[1 2 1] from 2", s.rows(fail, s.row(1, 0, 7), s.row(1, 2, 8), s.row(2, 1, 7)))
		check("entry exists: row 1, at 2, differs false", s.rows(fail, s.row(2, 2, 7), s.row(1, 2, 8)))
		check("would leave a hole: row 0, at 1, differs false", s.rows(same, s.row(2, 3, 7)))
		check("[0 0] from 0", s.rows(same, s.row(1, 1, 7), s.row(1, 2, 8)))
		check("entry exists: row 1, at 2, differs true", s.rows(same, s.row(1, 3, 9), s.row(1, 1, 8)))
		check("entry exists: row 0, at 2, partial", s.rows(same, s.row(1, 2, 8), s.row(1, 3, 9)))
		check("entry exists: row 1, at 2, partial", s.rows(same, s.row(2, 0, 8), s.row(1, 2, 8)))
		check("[3 0] from 5", s.rows(same, s.row(1, 3, 9), s.row(1, 3, 9)))
		check("entry exists: row 1, at 3, differs true", s.rows(same, s.row(1, 4, 9), s.row(1, 4, 8)))
		check("[0 1 0] from 6", s.rows(known, s.row(1, 0, 1), s.row(3, 0, 1), s.row(3, 0, 2)))
		dry := s.next(3)
		dry.DryRun = true
		check("[2] from 0", dry)
		check("[2] from 7", s.next(3))
		check("invalid", s.rows(fail, []byte{2, 0}))
		check("invalid", s.rows(fail, s.row(0, -1, 0)))

		trim := func(first replication.EntryID) {
			if _, err := s.nodes[0].trim(s.Context(), "s", first); err != nil {
				s.Fatal(err)
			}
		}
		trim(5)
		check("[0] from 0, unchecked", s.rows(same, s.row(1, 1, 9)))
		check("[4 1] from 8", s.rows(fail, s.row(1, 0, 0), s.row(2, 0, 0)))

		if _, err := s.nodes[1].catalog.Statements.AlterStream(s.Context(), catalog.AlterRequest{Name: "s", Rename: "t"}); err != nil {
			s.Fatal(err)
		}
		check("no such stream", s.next(3))
		renamed := s.next(3)
		renamed.Name = "t"
		check("[3] from 10", renamed)
		if _, err := s.nodes[1].catalog.Statements.Drop(s.Context(), catalog.DropRequest{Ref: state.Ref{Name: "t"}}); err != nil {
			s.Fatal(err)
		}
		check("no such stream", renamed)
	})
}

// An append that is still on its way in a broken pipe must not land after the session's next one.
func TestSequencerEndsOlderPipe(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		s.must(s.append(1, s.next(0)))
		if r := s.abandonInBrokenPipe(1, s.next(0), time.Second/2); engine.KindOf(r.Err) != engine.KindUnknown {
			s.Errorf("the append in the broken pipe: %v", r.Err)
		}
		before := s.must(s.append(1, s.next(0)))
		time.Sleep(time.Second)
		if after := s.must(s.append(1, s.next(0))); after.First != before.First+1 {
			s.Errorf("entry %d has come late", before.First+1)
		}
	})
}

// An append that the members have, while the sequencer hears nothing from them, must not be made a second time.
func TestSequencerIsDeaf(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		net, req := s.nodes[0].process.host.world.net, s.next(0)
		net.cut(1, 0, 1)
		net.cut(2, 0, 1)
		req.Timeout = time.Minute
		result := s.start(s.nodes[0].process.shared().NewSession(), req)
		time.Sleep(8 * time.Second)
		net.clear(1, 0)
		net.clear(2, 0)
		if r := <-result; engine.KindOf(r.Err) != engine.KindUnknown {
			s.Errorf("got %+v", r)
		}
		if r := s.must(s.append(0, s.next(0))); r.Versions[0] != 3 {
			s.Errorf("the next append gets version %d, want 3", r.Versions[0])
		}
	})
}

// A sequencer that was replaced while it was idle must not answer from what it knew.
func TestSequencerWasReplaced(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		time.Sleep(3 * time.Second)
		mend := cutOff(s.nodes[0].process.host)
		s.must(s.append(1, s.next(0)))
		mend()
		r := s.append(0, s.rows(sequencer.Fail, s.row(0, 1, 0)))
		if e, ok := errors.AsType[*sequencer.VersionError](r.Err); !ok || e.Current != 2 {
			s.Errorf("got %v, want a conflict with version 2", r.Err)
		}
	})
}

// A RENAME does not wait for an idle sequencer, which must find out about it before it appends again.
func TestSequencerMissedRename(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		time.Sleep(3 * time.Second)
		mend := cutOff(s.nodes[0].process.host)
		_, err := s.nodes[1].catalog.Statements.AlterStream(s.Context(), catalog.AlterRequest{Name: "s", Rename: "t"})
		mend()
		if r := s.append(0, s.next(0)); err != nil || engine.KindOf(r.Err) != engine.KindNoStream {
			s.Errorf("the rename ends with %v, and the append under the old name with %v", err, r.Err)
		}
	})
}

// A sender must give up a pipe whose other end has closed during a partition, although that node answers again.
func TestSequencerClosedUnnoticed(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		s.must(s.append(3, s.next(0)))
		net := s.nodes[0].process.host.world.net
		net.cut(0, 3, 1)
		unanswered := s.start(s.nodes[3].process.shared().NewSession(), s.next(0))
		// The answer is given up after one deadTime, and the news of the close after another. n1 keeps its lease.
		for end := time.Now().Add(2*deadTime + 2*time.Second); time.Now().Before(end); time.Sleep(time.Second / 2) {
			s.must(s.append(0, s.next(1)))
		}
		net.clear(0, 3)
		if r := <-unanswered; engine.KindOf(r.Err) != engine.KindUnknown {
			s.Errorf("the append without an answer: %v", r.Err)
		}
		s.must(s.append(3, s.next(0)))
	})
}
