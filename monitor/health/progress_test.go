package health

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/replication"
)

// scene is a cluster of five nodes in simulated time, with a checker on each, and stream s on the first three.
type scene struct {
	*catalogtest.Cluster
	checkers [5]*Checker
	queues   [5]stuckQueue
	waiting  [5]atomic.Int64 // statements of the first superuser that wait for a turn
	stream   state.Desc
	clients  sync.WaitGroup
}

func runScene(t *testing.T, test func(*scene)) {
	enginetest.Run(t, func(t *testing.T) {
		s := &scene{Cluster: controltest.New(t, 5)}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer s.clients.Wait()
		defer cancel()
		s.Ctx = ctx
		for i := range s.checkers {
			s.watch(i)
		}
		s.stream = s.Place([]string{"n1", "n2", "n3"}, "first")
		test(s)
	})
}

func (s *scene) watch(i int) {
	n := s.Nodes[i]
	c := NewChecker(Config{Catalog: s.Catalogs[i], Engine: n.Engine, Archive: new(archive.Findings), Peers: n.Net,
		Unwritable: func() []replication.StreamID { return nil },
		Node:       n.Peer.Name, Alive: s.Alive(i), Sessions: func() int64 { return 0 }, Queues: &s.queues[i],
		Load: Load{Demands: func() []turn.Demand {
			return []turn.Demand{{Role: turn.Role(rights.Bootstrap), Waiting: int(s.waiting[i].Load())}}
		}}})
	c.Register(n.Calls)
	s.checkers[i] = c
	s.clients.Go(func() { c.Watch(s.Ctx) })
}

func (s *scene) must(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Fatal(err)
	}
}

// lose loses the stream's messages of type M to some nodes.
func lose[M replication.Message](s *scene, to ...int) {
	id, nodes := s.stream.ID, s.Configuration(to...)
	s.Lose(func(e replication.Envelope) bool {
		_, is := e.Msg.(M)
		return is && e.Stream == id && nodes.Has(e.To)
	})
}

func (s *scene) claim(i int, mode engine.Mode, timeout time.Duration) (*engine.Claim, error) {
	ctx, cancel := context.WithTimeout(s.Ctx, timeout)
	defer cancel()
	return s.Nodes[i].Engine.Claim(ctx, engine.ClaimRequest{
		Stream: s.stream.ID, Config: s.stream.Config, Mode: mode, Lease: time.Minute, Writer: "w"})
}

// keepClaiming tries in the background until a claim succeeds.
func (s *scene) keepClaiming(i int, mode engine.Mode, timeout time.Duration) {
	s.clients.Go(func() {
		for s.Ctx.Err() == nil {
			if _, err := s.claim(i, mode, timeout); err == nil {
				return
			}
		}
	})
}

// after waits, and checks the findings that are no notes, as "problem node".
func (s *scene) after(wait time.Duration, want ...string) []Finding {
	s.T.Helper()
	<-time.After(wait)
	found := s.checkers[4].Check(s.Ctx, Viewer{Sees: func(*state.Desc) bool { return true }})
	var got []string
	for _, f := range found {
		if f.Status != Well {
			got = append(got, strings.TrimSpace(string(f.Problem)+" "+f.Node))
		}
	}
	if !slices.Equal(got, want) {
		s.T.Fatalf("found %q, want %q: %+v", got, want, found)
	}
	return found
}

// A claim that never succeeds must be a finding although all nodes answer, also if its client keeps starting over.
// Following the advice must end it.
func TestStalledClaim(t *testing.T) {
	for _, timeout := range []time.Duration{time.Hour, 3 * time.Second} {
		t.Run(timeout.String(), func(t *testing.T) {
			runScene(t, func(s *scene) {
				lose[replication.Promise](s, 3)
				s.keepClaiming(3, engine.Wait, timeout)
				s.after(10 * time.Second)
				found := s.after(15*time.Second, "claim_stalled n4")
				if idle := s.checkers[3].Gauges().Stalled[ClaimStalled]; found[0].Status != Down || idle < 15*time.Second {
					s.T.Errorf("the verdict is %v, and the metric %v", found[0].Status, idle)
				}
				s.keepClaiming(0, engine.Force, time.Hour)
				s.after(5 * time.Second)
			})
		})
	}
}

// Waiting behind a writer, or for the lease of a fenced one, is no stall.
func TestWaitingClaimsAreWell(t *testing.T) {
	runScene(t, func(s *scene) {
		_, err := s.claim(0, engine.Wait, time.Hour)
		s.must(err)
		s.keepClaiming(1, engine.Wait, time.Hour)
		s.after(20 * time.Second)
		s.keepClaiming(3, engine.Force, time.Hour)
		s.after(35 * time.Second)
	})
}

// The time of an append counts from its start, and not from the previous commit.
func TestStalledAppend(t *testing.T) {
	runScene(t, func(s *scene) {
		c, err := s.claim(0, engine.Wait, time.Hour)
		s.must(err)
		s.after(20 * time.Second)
		lose[replication.Append](s, 1, 2)
		s.must(c.Append(s.Ctx, engine.AppendRequest{Payloads: [][]byte{{1}}}, func(engine.AppendResult) {}))
		s.after(10 * time.Second)
		s.after(10*time.Second, "append_stalled n1")
		s.Lose(nil)
		s.after(20 * time.Second)
	})
}

// An append is not stalled while the transport reports that its entries move.
func TestSlowAppendIsWell(t *testing.T) {
	runScene(t, func(s *scene) {
		c, err := s.claim(0, engine.Wait, time.Hour)
		s.must(err)
		s.after(time.Second)
		sent := make(chan replication.Envelope, 1)
		s.Lose(func(e replication.Envelope) bool {
			_, lost := e.Msg.(replication.Append)
			if lost = lost && e.Stream == s.stream.ID; lost && len(sent) == 0 {
				sent <- e
			}
			return lost
		})
		s.must(c.Append(s.Ctx, engine.AppendRequest{Payloads: [][]byte{{1}}}, func(engine.AppendResult) {}))
		notice := <-sent
		notice.From, notice.To, notice.Msg = notice.To, notice.From, replication.Underway{}
		for range 100 {
			s.Nodes[0].Engine.Deliver([]replication.Envelope{notice})
			<-time.After(200 * time.Millisecond)
		}
		s.after(0)
		s.after(20*time.Second, "append_stalled n1")
	})
}

// A move is stalled only while its new member gets nothing, however long the other members have been idle.
func TestStalledMove(t *testing.T) {
	runScene(t, func(s *scene) {
		s.Append(0, s.stream, slices.Repeat([]string{strings.Repeat("x", 700_000)}, 4)...)
		lose[replication.Fetched](s, 3)
		_, err := s.Catalogs[0].Statements.AlterStream(s.Ctx, catalog.AlterRequest{Name: "s", Place: &state.Placement{Members: []string{"n1", "n2", "n4"}}})
		s.must(err)
		s.after(40 * time.Second)
		s.after(30*time.Second, "repair_stalled n4", "move_stalled")

		s.Lose(func(e replication.Envelope) bool {
			m, ok := e.Msg.(replication.Fetched)
			return ok && m.To < 5 // only the first chunk arrives
		})
		s.after(40 * time.Second)
		if !s.Catalogs[0].Snapshot().AnyMoving() {
			s.T.Fatal("the move has ended")
		}
		s.Lose(nil)
		s.AwaitComplete(0, "s", 3)
	})
}

// If the survivor of a recovery has a gap, the advice must be a trim that works, and not to wait.
func TestEntriesOnNoMember(t *testing.T) {
	runScene(t, func(s *scene) {
		id, survivor := s.stream.ID, s.Nodes[0].Peer.ID
		s.Lose(func(e replication.Envelope) bool { return e.Stream == id && e.To == survivor })
		s.Append(3, s.stream, "lost", "lost")
		lose[replication.Fetched](s, 0)
		s.Append(3, s.stream, "kept")
		if f := s.after(10*time.Second, "missing_copies n1")[0]; !strings.HasPrefix(f.NextStep, "Wait") {
			s.T.Errorf("while others have the entries: %+v", f)
		}
		s.Kill(1)
		s.Kill(2)
		s.Lose(nil)
		_, err := s.Catalogs[3].Statements.RecoverStream(s.Ctx, s.stream, []replication.NodeID{survivor})
		s.must(err)

		f := s.after(20*time.Second, "node_down n2", "node_down n3", "missing_copies")[2]
		trim := regexp.MustCompile(`TRIM STREAM s TO (\d+)`).FindStringSubmatch(f.NextStep)
		if trim == nil || !strings.Contains(f.Reason, "entries 2 to 3") {
			s.T.Fatalf("%+v", f)
		}
		first, _ := strconv.Atoi(trim[1])
		d, _ := s.Agree().StreamByID(id)
		_, err = s.Nodes[0].Engine.Trim(s.Ctx, engine.TrimRequest{Stream: id, Config: d.Config, First: replication.EntryID(first)})
		s.must(err)
		s.WantEntries(0, s.AwaitComplete(0, "s", 3), "kept")
		s.after(time.Second, "node_down n2", "node_down n3")
	})
}

// stuckQueue has stood still since some time, unless it is the zero value.
type stuckQueue struct {
	log   replication.StreamID
	since time.Time
}

func (*stuckQueue) Watch(context.Context) {}

func (q *stuckQueue) Idle() map[replication.StreamID]time.Duration {
	if q.since.IsZero() {
		return nil
	}
	return map[replication.StreamID]time.Duration{q.log: time.Since(q.since)}
}

// A queue that stands still must be a finding, but not at once.
func TestQueueStalled(t *testing.T) {
	runScene(t, func(s *scene) {
		s.queues[3] = stuckQueue{s.stream.ID, time.Now().Add(-80 * time.Second)}
		s.after(5 * time.Second)
		s.after(10*time.Second, "queue_stalled n4")
	})
}
