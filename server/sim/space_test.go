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
			_, err := h.service().Catalog.AlterStream(h.t.Context(), catalog.AlterRequest{Name: "c", Consumer: true, Hold: state.Off})
			return err
		},
		"DROP CONSUMER": func(h *heldStream) error { return h.service().Catalog.DropConsumer(h.t.Context(), "c", nil) },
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

// A full replica gets no new entries. Reads and tails must not wait for it, whether it is on their node or they ask it.
func TestReadBesideFullDisk(t *testing.T) {
	for name, at := range map[string]struct{ writer, reader int }{
		"on the writer's node": {1, 1},
		"on a follower":        {2, 1},
		"without a replica":    {4, 4},
	} {
		t.Run(name, func(t *testing.T) {
			with := calm(4, equal)
			with.consumed = true // so that disks can fill
			stageScene(t, with, func(s *scene) {
				d, writer, reader := s.create(time.Hour, 1, 2, 3), s.claim(at.writer), s.on(at.reader).engine
				for last := range replication.EntryID(10) {
					followed := make(chan error, 1)
					go func() {
						_, err := reader.WaitCommit(s.withTimeout(), d.ID, d.Config, last)
						followed <- err
					}()
					s.elapse(10 * time.Second) // so that the tail seldom asks a majority
					s.host(1).room.Store(uint32(node.RoomLow))
					s.elapse(noticeRoom)
					s.append(writer)
					began := time.Now()
					s.must(<-followed)
					b, err := reader.Bounds(s.withTimeout(), d.ID, d.Config)
					if took := time.Since(began); err != nil || b.Commit != last+1 || took > 2*time.Second {
						s.Fatalf("after %v, the stream ends with %d instead of %d: %v", took, b.Commit, last+1, err)
					}
				}
			})
		})
	}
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
	stream, _, err := s.catalog.CreateStream(ctx, state.CreateRequest{Name: "s", Members: members, Options: state.Options{Retention: state.Retention{Age: maxAge}}})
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
