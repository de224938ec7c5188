package sim

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Each way to end a hold must work on disks that the held entries have filled, and retention must then trim them. Otherwise
// the disks would stay full for ever.
func TestHoldEndsOnFullDisks(t *testing.T) {
	for name, end := range map[string]func(*heldStream) error{
		"ACK": (*heldStream).ack,
		"ACK after a restart of all nodes": func(h *heldStream) error {
			forgetWrites(h.world.hosts)
			time.Sleep(5 * time.Second)
			return h.ack()
		},
		"ACK with a node down": func(h *heldStream) error {
			defer lose(h.world.hosts[0])()
			return h.ack()
		},
		"RESTART": func(h *heldStream) error {
			_, err := h.service().Restart(h.t.Context(), h.holder, consumer.End)
			return err
		},
		"hold = false": func(h *heldStream) error {
			_, err := h.service().Catalog.Statements.AlterStream(h.t.Context(), catalog.AlterRequest{Name: "c", Consumer: true, Hold: state.Off})
			return err
		},
		"DROP CONSUMER": func(h *heldStream) error { return h.service().Catalog.Statements.DropConsumer(h.t.Context(), "c", nil) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h, shut := fillBehindHolder(t)
				defer shut()
				if err := end(h); err != nil {
					t.Fatal(err)
				}
				if old := h.world.within(healing, h.world.old); len(old) > 0 {
					t.Error(old[0])
				}
			})
		})
	}
}

// Acknowledgements must leave the last part of the reserve to promises and trims.
func TestAcksStopAtLastReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, shut := fillBehindHolder(t)
		defer shut()
		h.world.setRoom(node.RoomNone)
		if err := h.ack(); engine.KindOf(err) != engine.KindDiskFull {
			t.Errorf("the ACK ends with %v", err)
		}
	})
}

// besideFullDisk runs a test with each place of the writer and the reader. The stream is on n1 to n3, and n1 is full.
func besideFullDisk(t *testing.T, test func(s *scene, d state.Desc, writer *session, reader *engine.Engine)) {
	for name, at := range map[string]struct{ writer, reader int }{
		"on the writer's node": {1, 1},
		"on a follower":        {2, 1},
		"without a replica":    {2, 4},
	} {
		t.Run(name, func(t *testing.T) {
			with := calm(4, func(_, _ int) time.Duration { return time.Millisecond })
			with.consumed = true // so that disks can fill
			stageScene(t, with, func(s *scene) {
				d, writer := s.create(time.Hour, 1, 2, 3), s.claim(at.writer)
				s.append(writer)
				s.host(1).room.Store(uint32(node.RoomLow))
				s.elapse(noticeRoom)
				test(s, d, writer, s.on(at.reader).engine)
			})
		})
	}
}

// promptly fails if do takes more than a few round trips.
func (s *scene) promptly(what string, do func()) {
	s.Helper()
	began := time.Now()
	do()
	if time.Since(began) > 50*time.Millisecond {
		s.Fatalf("%s takes %v", what, time.Since(began))
	}
}

// A full replica gets no new entries. Reads must neither wait for it nor believe it, whether it is on their node or they ask it.
func TestReadBesideFullDisk(t *testing.T) {
	besideFullDisk(t, func(s *scene, d state.Desc, writer *session, reader *engine.Engine) {
		for last := replication.EntryID(2); last < 40; last++ {
			s.append(writer)
			if last%2 == 0 {
				s.promptly("a linearizable read", func() { _, err := reader.ReadPoint(s.withTimeout(), d.ID, d.Config); s.must(err) })
			}
			s.elapse(10 * time.Millisecond)
			s.promptly("a read", func() {
				if b, err := reader.Bounds(s.withTimeout(), d.ID, d.Config); err != nil || b.Commit != last {
					s.Fatalf("the stream ends with %d instead of %d: %v", b.Commit, last, err)
				}
			})
		}
	})
}

// The same holds for a tail, however long it has waited.
func TestTailBesideFullDisk(t *testing.T) {
	besideFullDisk(t, func(s *scene, d state.Desc, writer *session, reader *engine.Engine) {
		for last := replication.EntryID(1); last < 30; last++ {
			followed := make(chan error, 1)
			go func() {
				_, err := reader.WaitCommit(s.withTimeout(), d.ID, d.Config, last)
				followed <- err
			}()
			s.elapse(time.Duration(last) * 130 * time.Millisecond)
			s.append(writer)
			s.promptly("a tail", func() { s.must(<-followed) })
		}
	})
}

// A full replica cannot follow a trim of entries that it lacks. That must not hold the trim up, nor hide it from reads.
func TestTrimBesideFullDisk(t *testing.T) {
	besideFullDisk(t, func(s *scene, d state.Desc, writer *session, reader *engine.Engine) {
		for i, trimmer := range []*engine.Engine{reader, s.on(3).engine} {
			s.append(writer)
			s.append(writer)
			first := replication.EntryID(2*i + 3)
			s.promptly("a trim", func() {
				if kept, err := trimmer.Trim(s.withTimeout(), engine.TrimRequest{Stream: d.ID, Config: d.Config, First: first}); kept != first {
					s.Fatalf("a trim to %d keeps the entries from %d on: %v", first, kept, err)
				}
			})
			if b, err := reader.Bounds(s.withTimeout(), d.ID, d.Config); err != nil || b.First != first {
				s.Fatalf("the stream begins with %d instead of %d: %v", b.First, first, err)
			}
		}
	})
}

// A sequencer on a full disk must forget a key whose entries another node has trimmed.
func TestSequencerOnFullDisk(t *testing.T) {
	withShared(t, roundTrip/2, func(s *sharing) {
		s.nodes[0].process.host.room.Store(uint32(node.RoomLow))
		s.elapse(noticeRoom)
		s.must(s.append(0, s.next(1)))
		s.must(s.append(0, s.next(2)))
		if _, err := s.nodes[1].engine.Trim(s.Context(), engine.TrimRequest{Stream: s.desc.ID, Config: s.desc.Config, First: 3}); err != nil {
			s.Fatal(err)
		}
		s.elapse(roundTrip)
		if r := s.append(0, s.next(1)); r.Err != nil || r.Versions[0] != 1 {
			s.Errorf("the key gets the versions %v: %v", r.Versions, r.Err)
		}
	})
}

// A tail on a full disk that has no other member to ask must wait, not spin. Otherwise the simulated time never passes.
func TestTailOfOnlyReplicaOnFullDisk(t *testing.T) {
	with := calm(4, equal)
	with.consumed = true
	stageScene(t, with, func(s *scene) {
		d := s.create(time.Hour, 1)
		s.world.setRoom(node.RoomLow)
		if _, err := s.on(1).engine.WaitCommit(s.withTimeout(), d.ID, d.Config, 0); engine.KindOf(err) != engine.KindCancelled {
			s.Errorf("the wait ends with %v", err)
		}
	})
}

// heldStream is a stream with one old entry, which a consumer holds.
type heldStream struct {
	t      *testing.T
	world  *world
	holder state.Desc
}

// fillBehindHolder returns such a stream on disks that take no further entry.
func fillBehindHolder(t *testing.T) (_ *heldStream, shut func()) {
	with := calm(4, equal)
	with.consumed = true
	sessions, shut := startWorld(0, with)
	s, ctx, members := sessions[0], t.Context(), []string{"n1", "n2", "n3"}
	h := &heldStream{t: t, world: s.process.host.world}
	insert := func() error {
		answered := make(chan error, 1)
		if _, err := s.insert(ctx, "s", [][]byte{[]byte("1")}, func(r engine.AppendResult) { answered <- r.Err }); err != nil {
			return err
		}
		return <-answered
	}
	stream, _, err := s.catalog.Statements.CreateStream(ctx, state.CreateRequest{Name: "s", Members: members, Options: state.Options{Retention: state.Retention{Age: maxAge}}})
	if err != nil {
		t.Fatal(err)
	}
	log := state.CreateRequest{Name: "c", Members: members}
	if h.holder, _, err = h.service().Create(ctx, consumer.CreateRequest{CreateRequest: log, Stream: stream, Hold: true}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.claim(ctx, "s", engine.Wait); err != nil {
		t.Fatal(err)
	}
	if err := insert(); err != nil {
		t.Fatal(err)
	}
	h.world.setRoom(node.RoomLow)
	time.Sleep(maxAge + 3*retainEvery)
	if err, old := insert(), h.world.old(); engine.KindOf(err) != engine.KindDiskFull || len(old) != len(members) {
		t.Fatalf("an append ends with %v, and %d replicas keep the held entry", err, len(old))
	}
	return h, shut
}

// service is that of the node without replicas.
func (h *heldStream) service() consumer.Service {
	e, c := h.world.hosts[3].running().parts()
	return consumer.Service{Catalog: c, Engine: e}
}

func (h *heldStream) ack() error {
	r, err := h.service().Claim(h.t.Context(), "c", engine.ClaimRequest{Mode: engine.Wait})
	if err != nil {
		return err
	}
	defer r.Drop()
	return r.Ack(h.t.Context(), 1)
}

// A disk that is full only between two checks of its node must not leave the replicas full for ever. It would if the
// simulated disk showed them more than the last check has seen.
func TestDiskFullBetweenChecks(t *testing.T) {
	with := calm(1, func(_, _ int) time.Duration { return time.Millisecond })
	with.consumed = true
	stageScene(t, with, func(s *scene) {
		s.create(time.Hour, 1)
		writer := s.claim(1)
		s.elapse(noticeRoom)
		s.host(1).room.Store(uint32(node.RoomLow))
		s.append(writer)
		s.host(1).room.Store(uint32(node.RoomEnough))
		s.elapse(noticeRoom)
		s.append(writer)
	})
}
