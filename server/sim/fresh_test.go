package sim

import (
	"errors"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// localTrip is a round trip within a region.
const localTrip = 2 * time.Millisecond

func oneRegion(_, _ int) time.Duration { return localTrip }

// endOn returns the end of "s" for a read on a node, and how long that took.
func (s *scene) endOn(n int, level engine.Consistency) (engine.End, time.Duration) {
	s.Helper()
	end, took, err := s.tryEndOn(n, level)
	s.must(err)
	return end, took
}

func (s *scene) tryEndOn(n int, level engine.Consistency) (engine.End, time.Duration, error) {
	s.Helper()
	reader := s.on(n)
	d, err := reader.stream(s.Context(), "s", reader.catalog.Stream)
	s.must(err)
	began := time.Now()
	end, err := reader.checkedEnd(s.withTimeout(), level, d)
	return end, time.Since(began), err
}

// wantCutOff demands that a default read of "s" on a node fails for lack of a majority, and returns how long that took.
func (s *scene) wantCutOff(n int) time.Duration {
	s.Helper()
	end, took, err := s.tryEndOn(n, engine.Fresh)
	if engine.KindOf(err) != engine.KindNoQuorum {
		s.Errorf("n%d finds %+v, %v, want no quorum", n, end, err)
	}
	return took
}

// wantFresh demands that a default read of "s" on a node finds its last entry in time.
func (s *scene) wantFresh(n int, last replication.EntryID, within time.Duration) engine.End {
	s.Helper()
	end, took := s.endOn(n, engine.Fresh)
	if end.Commit != last || !end.Confirmed || took > within {
		s.Errorf("n%d finds %+v in %v, want entry %d within %v", n, end, took, last, within)
	}
	return end
}

// stageWritten runs a script with a stream on n1 to n3 of five nodes, which has one entry and a writer.
func stageWritten(t *testing.T, writerOn int, script func(s *scene, writer *session)) {
	stageScene(t, calm(5, oneRegion), func(s *scene) {
		s.create(time.Minute, 1, 2, 3)
		writer := s.claim(writerOn)
		s.append(writer)
		s.elapse(time.Second)
		script(s, writer)
	})
}

// A read must find the last append wherever it and the writer are, without the wait for a delayed notice.
func TestFreshOnEveryNode(t *testing.T) {
	for _, writerOn := range []int{1, 4} {
		stageWritten(t, writerOn, func(s *scene, writer *session) {
			last := replication.EntryID(1)
			for n := 1; n <= 5; n++ {
				for range 4 { // the replicas find that they have no readers
					s.elapse(1100 * time.Millisecond)
					s.append(writer)
					last++
				}
				s.wantFresh(n, last, 10*localTrip)
			}
			s.wantFresh(writerOn, last, 2*localTrip)
		})
	}
}

// A frozen member must delay neither the question nor the scan of a node without a replica.
func TestFreshBesideFrozenMember(t *testing.T) {
	stageWritten(t, 1, func(s *scene, writer *session) {
		s.host(2).pause(3 * time.Second)
		for last := replication.EntryID(2); last < 12; last++ {
			s.append(writer)
			s.wantFresh(1, last, localTrip)
			s.wantFresh(3, last, 2*localTrip)
			end, began := s.wantFresh(5, last, 2*localTrip), time.Now()
			scan := s.on(5).engine.ReadWithin(engine.ReadRequest{Stream: s.stream().ID, Config: s.stream().Config}, end.Bounds)
			if !scan.Next(s.Context()) || time.Since(began) > 2*localTrip {
				s.Errorf("the scan takes %v: %v", time.Since(began), scan.Err())
			}
			s.must(scan.Close())
		}
	})
}

// The writer does not hear that entry 2 is on a majority. A read must not show it while the writer's node would miss it,
// and that node must not miss it once the replicas have found the commit.
func TestFreshWithUninformedWriter(t *testing.T) {
	stageWritten(t, 1, func(s *scene, writer *session) {
		s.world.net.mute(replication.Appended{})
		s.world.calls.start("an append", func() { _ = s.tryAppend(writer) })
		s.elapse(5 * localTrip)
		s.wantFresh(2, 1, 2*localTrip)
		s.wantFresh(1, 1, 0)
		mend := s.deafen(1, 2, 3)
		s.wantFresh(2, 2, time.Second) // the writer is silent, so the majority decides
		mend()
		s.wantFresh(1, 2, time.Second)
	})
}

// An entry that cannot be committed must not stop reads while its writer lives.
func TestFreshWithStuckAppend(t *testing.T) {
	stageWritten(t, 1, func(s *scene, writer *session) {
		s.crash(3)
		s.world.net.mute(replication.Append{})
		s.world.calls.start("an append", func() { _ = s.tryAppend(writer) })
		s.elapse(time.Second)
		s.wantFresh(1, 1, time.Second/2)
		s.wantFresh(2, 1, time.Second/2)
	})
}

// A later attempt does not wait for the lease of an earlier one, so that lease says nothing of the stream's end.
func TestFreshAfterNextAttempt(t *testing.T) {
	stageScene(t, calm(5, oneRegion), func(s *scene) {
		s.create(time.Minute, 1, 2, 3)
		attempt := replication.Attempt{Program: [16]byte{1}}
		appendOn := func(n int) {
			attempt.Number++
			writer := s.on(n)
			writer.options.Attempt = attempt
			_, _, err := writer.claim(s.Context(), "s", engine.Wait)
			s.must(err)
			s.append(writer)
		}
		appendOn(3)
		back := cutOff(s.host(3))
		appendOn(5)
		back()
		s.wantFresh(3, 2, time.Second)
	})
}

// A writer whose lease has expired may have a successor that it has not heard of.
func TestFreshAfterExpiredLease(t *testing.T) {
	stageScene(t, calm(5, oneRegion), func(s *scene) {
		s.create(time.Second, 1, 2, 3)
		s.append(s.claim(3))
		back := cutOff(s.host(3))
		s.append(s.claim(5))
		back()
		s.wantFresh(3, 2, time.Second)
	})
}

// Only the first read waits for a majority that is gone. When it is back, no read is needed to find that out.
func TestFreshWithoutMajority(t *testing.T) {
	stageWritten(t, 1, func(s *scene, writer *session) {
		s.wantFresh(3, 1, 2*localTrip)
		s.world.net.mute(replication.End{}, replication.Status{})
		s.wantCutOff(3)
		for range 10 {
			s.elapse(time.Second)
			if took := s.wantCutOff(3); took > 0 {
				s.Fatalf("n3 fails after %v", took)
			}
			if end, took := s.endOn(3, engine.Nearby); end.Confirmed || end.Commit != 1 || took > 0 {
				s.Fatalf("n3 finds %+v in %v", end, took)
			}
		}
		s.world.net.mute()
		s.elapse(time.Second / 4)
		s.append(writer)
		s.wantFresh(3, 2, 2*localTrip)
	})
}

// Default reads are fresh in every region, and wait for another one only if they need it. A nearby read never does.
func TestFreshInRegions(t *testing.T) {
	trip := func(from, to int) time.Duration {
		if from == 2 || to == 2 {
			return roundTrip
		}
		return localTrip
	}
	stageScene(t, calm(4, trip), func(s *scene) {
		s.crash(3)
		s.elapse(time.Second)
		s.host(3).self.Region = "far"
		s.start(3)
		s.elapse(10 * time.Second)
		s.create(time.Minute, 1, 2, 3)
		s.append(s.claim(1))
		s.wantFresh(2, 1, 2*localTrip)
		s.wantFresh(3, 1, 2*roundTrip)
		if end, took := s.endOn(3, engine.Nearby); end.Confirmed || took > 0 {
			s.Errorf("the far node finds %+v in %v", end, took)
		}
		s.host(2).pause(time.Second)
		s.wantFresh(4, 1, roundTrip+5*localTrip)
	})
}

// lagBehindCatalog cuts a member of the catalog off from its writer, and creates "s" on it and on two others.
func (s *scene) lagBehindCatalog() (lagging, catalogWriter int) {
	catalogWriter, others := s.catalogRoles()
	create := state.CreateRequest{Name: "s", Members: s.names(others[:3]...)}
	_, _, err := s.on(catalogWriter).catalog.Statements.CreateStream(s.Context(), create)
	s.must(err)
	s.elapse(100 * time.Millisecond)
	s.deafen(others[0], catalogWriter)
	return others[0], catalogWriter
}

func (s *scene) renameOn(n int) {
	s.Helper()
	_, err := s.on(n).catalog.Statements.AlterStream(s.Context(), catalog.AlterRequest{Name: "s", Rename: "t"})
	s.must(err)
}

func (s *scene) wantRenamedOn(n int) {
	s.Helper()
	if _, still := s.on(n).catalog.Snapshot().Stream("s"); still {
		s.Errorf("n%d has read the stream under its former name", n)
	}
}

// A node that has missed a rename must know it after a read.
func TestFreshNames(t *testing.T) {
	for _, level := range []engine.Consistency{engine.Fresh, engine.Linearizable} {
		stageScene(t, calm(5, oneRegion), func(s *scene) {
			lagging, catalogWriter := s.lagBehindCatalog()
			s.renameOn(catalogWriter)
			s.endOn(lagging, level)
			s.wantRenamedOn(lagging)
		})
	}
}

// A member tells a node of a rename that it cannot get. The node must not read the stream under its former name.
func TestFreshWithUnreachableChange(t *testing.T) {
	stageScene(t, calm(8, oneRegion), func(s *scene) {
		s.create(time.Minute, 6, 7, 8)
		s.endOn(8, engine.Fresh)
		catalogWriter, _ := s.catalogRoles()
		heal := s.world.cutLinks(func(from, to *host) bool {
			return min(from.index, to.index) < 5 && max(from.index, to.index) == 7
		})
		s.renameOn(catalogWriter)
		s.elapse(100 * time.Millisecond)
		if end, _, err := s.tryEndOn(8, engine.Fresh); !errors.Is(err, engine.ErrOutdated) {
			s.Errorf("the read finds %+v, %v", end, err)
		}
		s.endOn(8, engine.Nearby)
		heal()
	})
}

// A node that has missed a change of rights must not read by the former ones. Only the readers of an independent stream go
// on if the change has not touched its privileges.
func TestFreshWithUnreachableRights(t *testing.T) {
	for _, independent := range []state.Switch{state.Off, state.On} {
		stageScene(t, calm(8, oneRegion), func(s *scene) {
			_, _, err := s.on(1).catalog.Statements.CreateStream(s.Context(),
				state.CreateRequest{Name: "s", Members: s.names(6, 7, 8), Options: state.Options{Independent: independent}})
			s.must(err)
			s.endOn(8, engine.Fresh)
			catalogWriter, _ := s.catalogRoles()
			defer s.world.cutLinks(func(from, to *host) bool {
				return min(from.index, to.index) < 5 && max(from.index, to.index) == 7
			})()
			isRefusedAfter := func(edit func(*rights.Edit) error) bool {
				_, err := s.on(catalogWriter).catalog.Statements.ChangeRights(s.Context(), rights.Bootstrap, edit)
				s.must(err)
				_, _, err = s.tryEndOn(8, engine.Fresh)
				return errors.Is(err, engine.ErrOutdated)
			}
			create := func(e *rights.Edit) error { return e.CreateRole("r", rights.RoleOptions{}) }
			if refused := isRefusedAfter(create); refused == (independent == state.On) {
				s.Errorf("independent: %v; after a change of roles, the read is refused: %v", independent, refused)
			}
			grant := rights.Grant{Kind: rights.Streams, Streams: []string{"s"}, To: []string{"r"}}
			if !isRefusedAfter(func(e *rights.Edit) error { return e.Grant(grant) }) {
				s.Errorf("independent: %v; the read goes on with the stream's former privileges", independent)
			}
		})
	}
}

// The catalog answers a linearizable read before a rename, and the members after an append under the new name.
func TestFreshNameAfterLateAnswer(t *testing.T) {
	stageScene(t, calm(8, oneRegion), func(s *scene) {
		catalogWriter, others := s.catalogRoles()
		reader, d := others[len(others)-1], s.create(time.Minute, 6, 7, 8)
		claim := s.claim(6).claims.Get(d.ID)
		s.endOn(reader, engine.Linearizable)
		s.deafen(reader, catalogWriter)
		mend := s.deafen(reader, 6, 7, 8)
		read := s.world.calls.start("a read", func() { s.endOn(reader, engine.Linearizable) })
		s.elapse(5 * localTrip)
		s.renameOn(catalogWriter)
		s.must(claim.Append(s.Context(), engine.AppendRequest{Payloads: [][]byte{[]byte("1")}}, func(engine.AppendResult) { mend() }))
		<-read
		s.wantRenamedOn(reader)
	})
}

// The writer's node asks nobody, so a trim must not succeed before that node knows of it.
func TestFreshTrimOnWritersNode(t *testing.T) {
	stageWritten(t, 3, func(s *scene, _ *session) {
		s.host(3).pause(50 * localTrip)
		d, err := s.on(1).trim(s.Context(), "s", 2)
		s.must(err)
		if end, _ := s.on(3).engine.Known(d.ID); end.First != 2 {
			s.Errorf("the stream begins at %d after its trim", end.First)
		}
	})
}

// A second session finds nothing left to trim while the first still waits for the writer's node. It has to wait too.
func TestFreshRepeatedTrim(t *testing.T) {
	stageWritten(t, 3, func(s *scene, _ *session) {
		d, earlier, first := s.stream(), s.on(1), make(chan error)
		s.host(3).pause(100 * localTrip)
		go func() {
			_, err := earlier.trim(s.Context(), "s", 2)
			first <- err
		}()
		s.elapse(40 * localTrip)
		if end, _ := s.on(1).engine.Known(d.ID); end.First != 2 {
			s.Errorf("the first trim has not reached its own node")
		}
		_, err := s.on(1).trim(s.Context(), "s", 2)
		if end, _ := s.on(3).engine.Known(d.ID); err != nil || end.First != 2 {
			s.Errorf("the stream begins at %d after the second trim: %v", end.First, err)
		}
		s.must(<-first)
	})
}

// A node hears of a trim while older answers are on their way. It must not show the trim without the append before it.
func TestFreshTrimOvertakesAnswer(t *testing.T) {
	stageWritten(t, 1, func(s *scene, writer *session) {
		d := s.stream()
		search := s.on(5).engine.Ends.Ask(engine.Fresh, engine.Target{Stream: d.ID, Config: d.Config})
		s.elapse(2 * localTrip)
		s.append(writer)
		_, err := s.on(5).trim(s.Context(), "s", 2)
		s.must(err)
		if end, err := search[0].Await(s.Context()); end.Bounds != (engine.Bounds{First: 2, Commit: 2}) {
			s.Errorf("the read finds %+v, %v", end, err)
		}
	})
}

// Reads keep the lease of the sequencer on their node. After a gap in it, one must ask what the node has missed.
func TestFreshOnSequencersNode(t *testing.T) {
	with := calm(3, oneRegion)
	with.shared, with.keyed = true, true
	stageScene(t, with, func(s *scene) {
		lease := s.share("s", 1, 2, 3).ClaimLease()
		for range 10 {
			s.elapse(lease / 2)
			s.wantFresh(1, 1, 0)
		}
		s.elapse(3 * lease)
		s.wantFresh(1, 1, 2*localTrip)
		s.elapse(2 * localTrip)
		if _, took := s.endOn(1, engine.Fresh); took == 0 {
			s.Error("the first read with the renewed lease asks nobody")
		}
		s.wantFresh(1, 1, 0)
	})
}

// A node that was given up for lost returns without a restart, with entries that the recovery has dropped.
func TestFreshOnReturnedNode(t *testing.T) {
	stageScene(t, calm(8, oneRegion), func(s *scene) {
		s.create(time.Second, 6, 7, 8)
		writer := s.claim(8)
		s.append(writer)
		s.elapse(time.Second)
		mend := s.deafen(6, 7, 8)
		for range 3 {
			s.append(writer)
		}
		s.wantFresh(7, 4, time.Second)
		s.crash(8)
		back := cutOff(s.host(7))
		s.recoverFrom(6)
		s.append(s.claim(1))
		mend()
		back()
		s.wantFresh(7, 2, 5*time.Second)
	})
}
