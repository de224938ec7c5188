package sim

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/archiver"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/sequencer"
)

// active is a key whose entries are on the members.
const active = -1

// withDormant is withShared for a stream whose keys from 0 on have some versions each. These are only in the archive, each
// in a frame of its own, and the sequencer does not remember them.
func withDormant(t *testing.T, dormant, versions int, test func(*sharing)) {
	synctest.Test(t, func(t *testing.T) {
		with := calm(4, func(_, _ int) time.Duration { return 2 * time.Millisecond })
		with.shared, with.keyed, with.unlimited, with.keyBatch = true, true, true, 30
		with.limits = sequencer.Config{CacheBytes: 1, PipeBytes: 8000, IdleAfter: time.Second}
		with.archive = &archiveWeights{scale: archiver.Scale{FrameBytes: 1}}
		nodes, shut := startWorld(4, with)
		defer shut()
		w, s := nodes[0].process.host.world, &sharing{T: t, nodes: nodes}
		w.withStore(func(s *objectStore) { *s = objectStore{shared: bucket{}, outages: make(map[*host]int)} })
		s.check(nodes[0].process.archive.Set(t.Context(), state.Location{URL: "store"}, archive.Departure{}))
		req := state.CreateRequest{Name: "s", Members: []string{"n1", "n2", "n3"}, Schema: w.schema()}
		var err error
		s.desc, _, err = nodes[0].catalog.Statements.CreateStream(t.Context(), w.share(req, 0))
		s.check(err)
		s.must(s.append(0, s.events(0, slices.Sorted(slices.Values(slices.Repeat(keysBelow(dormant), versions)))...)))
		s.elapse(2 * time.Second) // otherwise the index reads the archive, and fills the cache
		s.keepLocal(time.Millisecond)
		s.elapse(4 * time.Second)
		s.keepLocal(time.Hour)
		if local, _ := nodes[0].engine.Tiers.Local(s.desc.ID); local.First <= local.Commit {
			t.Fatalf("the members still have %+v", local)
		}
		s.must(s.append(0, s.events(0, active)))
		s.must(s.append(3, s.events(0, active)))
		s.storeTakes(storeTime)
		test(s)
	})
}

func keysBelow(n int) (list []int) {
	for key := range n {
		list = append(list, key)
	}
	return list
}

func (s *sharing) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *sharing) keepLocal(age time.Duration) {
	_, err := s.nodes[0].catalog.Statements.AlterStream(s.Context(), catalog.AlterRequest{Name: "s", Options: state.Options{Local: state.Retention{Age: age}}})
	s.check(err)
}

func (s *sharing) storeTakes(d time.Duration) {
	s.nodes[0].process.host.world.withStore(func(s *objectStore) { s.flaws.least = d })
}

// events returns a request with a row for each key. With a version it is an exact retry.
func (s *sharing) events(version int64, list ...int) sequencer.Request {
	var rows [][]byte
	for _, key := range list {
		b := row.NewBuilder(nil)
		b.Add(fmt.Append(nil, key))
		b.Add(payload{}.bytes())
		b.Add(binary.BigEndian.AppendUint64(nil, uint64(version)))
		rows = append(rows, b.Bytes())
	}
	return s.rows(sequencer.SkipSame, rows...)
}

func (s *sharing) session(node int) *sequencer.Session {
	return s.nodes[node].process.shared().NewSession()
}

// beside appends to the active key and to new ones until a result arrives. None of these appends may wait.
func (s *sharing) beside(node int, result <-chan sequencer.Result) sequencer.Result {
	s.Helper()
	for key := 1000; len(result) == 0; key++ {
		began := time.Now()
		s.must(s.append(node, s.events(0, active, key)))
		if took := time.Since(began); took > 50*time.Millisecond {
			s.Fatalf("an append to other keys takes %v", took)
		}
		s.elapse(50 * time.Millisecond)
	}
	return <-result
}

// Neither new versions nor retries of archived keys may delay other keys, and their entries are fetched together.
func TestDormantKeys(t *testing.T) {
	for _, c := range []struct {
		node        int
		given, want int64
	}{{0, 0, 4}, {3, 3, 0}} {
		withDormant(t, 200, 3, func(s *sharing) {
			began := time.Now()
			r := s.must(s.beside(c.node, s.start(s.session(c.node), s.events(c.given, keysBelow(200)...))))
			if took := time.Since(began); took > time.Second || r.Unchecked || !slices.Equal(r.Versions, slices.Repeat([]int64{c.want}, 200)) {
				s.Errorf("%+v: after %v the result is %+v", c, took, r)
			}
		})
	}
}

// A retry of an archived entry with other data is a conflict, and its reads count for the session.
func TestDormantRetryDiffers(t *testing.T) {
	withDormant(t, 2, 3, func(s *sharing) {
		req, done, traffic := s.events(1, 1), make(chan sequencer.Result, 1), new(archive.Traffic)
		field, _ := row.Field(req.Rows[0], payloadColumn)
		field[0]++
		s.check(s.session(3).Append(archive.WithTraffic(s.Context(), traffic), req, func(r sequencer.Result) { done <- r }))
		if r := s.beside(3, done); !sequencer.IsConflict(r.Err) || traffic.Use().Requests < 4 {
			s.Errorf("the result is %v, after %+v", r.Err, traffic.Use())
		}
	})
}

// Requests must not overtake one that is aside if they have its session or one of its keys, even if the cache turns, or
// the pipe ends meanwhile.
func TestAsideKeepsOrder(t *testing.T) {
	for _, endsPipe := range []bool{false, true} {
		withDormant(t, 2, 1, func(s *sharing) {
			session := s.session(3)
			results := []<-chan sequencer.Result{s.start(session, s.events(0, 0, 7)), s.start(session, s.events(0, 8))}
			for key := range 4 {
				s.must(s.append(3, s.events(0, 20+key)))
			}
			results = append(results, s.start(s.session(3), s.events(0, 7)))
			if endsPipe {
				misnamed := s.events(0, 9)
				misnamed.Name = "other"
				s.start(s.session(3), misnamed)
			}
			results = append(results, s.start(session, s.events(0, 8)))
			var last sequencer.Result
			for i, want := range []int64{2, 1, 2, 2} {
				r := s.must(<-results[i])
				if r.First < last.First || r.Versions[0] != want {
					s.Errorf("request %d is entry %d with the versions %v, after entry %d", i, r.First, r.Versions, last.First)
				}
				last = r
			}
		})
	}
}

// A request that is aside must not be appended once its writer, or all writers, have been settled.
func TestAsideIsSettled(t *testing.T) {
	for _, named := range []bool{false, true} {
		withDormant(t, 1, 1, func(s *sharing) {
			s.storeTakes(1500 * time.Millisecond)
			session, req := s.session(3), s.events(0, 7)
			slow := s.start(session, s.events(0, 0))
			if named {
				req.Writer = s.writer(3, "loader")
				s.start(session, req)
				s.elapse(100 * time.Millisecond)
				s.settle(s.writer(1, "loader"))
			} else {
				req.Timeout = time.Second
				s.start(session, req)
				s.check(awaitDecided(s.Context(), s.nodes[1].process.shared(), sequencer.Request{Stream: s.desc.ID, Name: "s", Timeout: req.Timeout}))
			}
			s.must(<-slow)
			if r := s.must(s.append(3, s.events(0, 7))); r.Versions[0] != 1 {
				s.Errorf("named %t: the request was appended after it was settled", named)
			}
		})
	}
}

// If the store is too slow, a request fails with a certain outcome, and so do those behind it. A retry gets its keys.
func TestAsideIsGivenUp(t *testing.T) {
	withDormant(t, 1, 1, func(s *sharing) {
		s.storeTakes(time.Second)
		session, req := s.session(3), s.events(0, 0)
		req.Timeout = time.Second
		slow, behind := s.start(session, req), s.start(session, s.events(0, 7))
		if r, next := s.beside(3, slow), <-behind; engine.KindOf(r.Err) != engine.KindIO || engine.KindOf(next.Err) != engine.KindBusy {
			s.Fatalf("the results are %v and %v", r.Err, next.Err)
		}
		for tries := 1; s.append(3, req).Err != nil; tries++ {
			if tries > 5 {
				s.Fatal("each retry begins again")
			}
		}
	})
}

// A request that has failed behind another one must not go on blocking its keys.
func TestAsideFreesKeysAfterFailure(t *testing.T) {
	withDormant(t, 1, 1, func(s *sharing) {
		s.storeTakes(5 * time.Second)
		session, req := s.session(3), s.events(0, 0)
		req.Timeout = time.Second
		s.start(session, req)
		<-s.start(session, s.events(0, active))
		began := time.Now()
		s.must(s.append(0, s.events(0, active)))
		if took := time.Since(began); took > 50*time.Millisecond {
			s.Errorf("the next append to its key takes %v", took)
		}
	})
}

// The archived entries of a key are fetched in parallel, and no others, with or without a replica on the node.
func TestArchivedHistory(t *testing.T) {
	withDormant(t, 3, 150, func(s *sharing) {
		for _, node := range []int{1, 3} {
			began, traffic := time.Now(), new(archive.Traffic)
			ctx := archive.WithTraffic(s.Context(), traffic)
			read := engine.ReadRequest{Stream: s.desc.ID, Config: s.desc.Config, Descending: node == 3}
			entries, err := collect(ctx, 0)(s.nodes[node].process.keys.Read(ctx, keys.Request{ReadRequest: read, Keys: [][]byte{[]byte("1")}}))
			if took, use := time.Since(began), traffic.Use(); err != nil || len(entries) != 150 || took > 1500*time.Millisecond || use.Requests < 150 || use.Requests > 153 {
				s.Errorf("n%d finds %d entries in %v with %+v: %v", node+1, len(entries), took, use, err)
			}
		}
	})
}
