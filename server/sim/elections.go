package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication/tenure"
	"github.com/walle-log/walle/sequencer"
)

// elections is a run with Options.Leaders. All nodes are slow, but a majority always works. Programs compete for one
// stream while incidents happen one after another, and package tenure checks who leads.
type elections struct {
	tenure.Slowness
	world      *world
	random     *rand.Rand // chooses the incidents
	candidates []*candidate

	mu    sync.Mutex // guards watch
	watch *tenure.Watch
}

const (
	contested       = "leader" // the name of the stream
	incidentsPerRun = 3
	// An incident counts as failed if it takes longer than incidentSteps steps plus three leases.
	incidentSteps = 200
)

func (w *world) runElections() {
	r := w.chance(forWeights)
	e := &elections{Slowness: tenure.DrawSlowness(r), world: w, random: w.chance(forFaults)}
	w.began, w.over = time.Now(), make(chan struct{})
	w.weights = weights{hosts: 4 + r.IntN(2), sync: time.Millisecond, delay: time.Millisecond, inOrder: true, unlimited: true, shared: true}
	for i := range w.weights.hosts {
		w.hosts = append(w.hosts, newHost(w, i))
	}
	w.net = newNetwork(w, len(w.hosts))
	for _, h := range w.hosts {
		h.start()
	}
	w.awaitVersion()
	e.create(state.CreateRequest{Name: contested, Options: state.Options{Lease: e.Lease}})
	w.slowDown(e.Slowness)
	e.play(2 + r.IntN(2))
	w.stop()
	for _, p := range w.processes() {
		p.host.shut()
	}
	w.within(healing, w.calls.left)
}

func (e *elections) play(candidates int) {
	w := e.world
	e.watch = tenure.NewWatch(w.now(), e.Lease, e.Step())
	for i := range candidates {
		c := newCandidate(e, i+1)
		e.candidates = append(e.candidates, c)
		w.calls.start(c, c.run)
	}
	incidents := []func(*candidate){e.release, e.hang, e.restart, e.publish}
	if e.Moves {
		incidents = append(incidents, e.moveMembers, e.moveMembers, e.drain, e.resetLinks, e.moveSession)
	}
	for range incidentsPerRun {
		if writer := e.awaitWriter(); writer != nil {
			incidents[e.random.IntN(len(incidents))](writer)
		}
	}
	e.awaitWriter()
}

// note reports a current event to the tenure.Watch, and fails the run if the watch finds a violation.
func (e *elections) note(tell func(watch *tenure.Watch, now time.Duration)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if w := e.world; !w.stopping() && !w.failed() {
		tell(e.watch, w.now())
		if err := e.watch.Check(w.now()); err != nil {
			w.fail("leaders", "%v; %v", err, e.Slowness)
		}
	}
}

// writer returns the program that leads. It returns nil if none does, or if the run has failed.
func (e *elections) writer() (c *candidate) {
	e.note(func(watch *tenure.Watch, _ time.Duration) {
		if n := watch.Writer(); n != 0 {
			c = e.candidates[n-1]
		}
	})
	return c
}

// awaitWriter returns a program that has led for a while.
func (e *elections) awaitWriter() *candidate {
	e.await("a program leads", func() bool { return e.writer() != nil })
	time.Sleep(between(e.random, e.Lease/4, e.Lease))
	return e.writer()
}

// await fails the run unless something happens within the time of an incident.
func (e *elections) await(what string, happened func() bool) {
	limit := incidentSteps*e.Step() + 3*max(e.Lease, state.LeaseDefault)
	for end := time.Now().Add(limit); !e.world.failed() && !happened(); time.Sleep(e.Lease / 20) {
		if time.Now().After(end) {
			e.world.fail("slow nodes work", "after %v it is not true that %s; %v", limit, what, e.Slowness)
		}
	}
}

// execute runs a statement on any node. It must succeed at the first try.
func (e *elections) execute(what string, statement func(context.Context, *session) error) {
	e.world.tell("%s", what)
	processes := e.world.processes()
	p := processes[e.random.IntN(len(processes))]
	if err := statement(p.serving, newSession(p)); err != nil {
		e.world.fail("slow nodes work", "%s fails on %s: %v; %v", what, p, err, e.Slowness)
	}
}

func (e *elections) create(req state.CreateRequest) (d state.Desc) {
	e.execute("CREATE STREAM", func(ctx context.Context, s *session) (err error) {
		d, _, err = s.catalog.Statements.CreateStream(ctx, req)
		return err
	})
	return d
}

func (e *elections) stream() state.Desc {
	d, _ := e.world.newest().Stream(contested)
	return d
}

// command makes the leader do something in place of its next renewal.
func (e *elections) command(writer *candidate, o order) {
	e.world.count(string(o))
	writer.orders <- o
	e.await("the leader obeys", func() bool { return len(writer.orders) == 0 })
}

func (e *elections) release(writer *candidate)     { e.command(writer, orderRelease) }
func (e *elections) moveSession(writer *candidate) { e.command(writer, orderMove) }
func (e *elections) hang(writer *candidate)        { e.command(writer, orderHang) }

// restart stops or crashes a node, which may be the leader's, and waits until it has caught up again.
func (e *elections) restart(*candidate) {
	w := e.world
	w.count("restart")
	h := w.hosts[e.random.IntN(len(w.hosts))]
	e.note((*tenure.Watch).Prolong) // a candidate may have begun a claim on h
	if e.random.IntN(2) == 0 {
		h.crash(e.random)
	} else {
		h.shut()
	}
	time.Sleep(between(e.random, 0, e.Lease/2))
	h.start()
	e.note((*tenure.Watch).Prolong)
	e.await(fmt.Sprint(h, " has caught up"), func() bool { _, c := h.running().parts(); return caughtUp(c) })
}

// resetLinks loses all messages for a seventh of the lease.
func (e *elections) resetLinks(*candidate) {
	e.world.count("reset links")
	for _, h := range e.world.hosts {
		defer cutOff(h)()
	}
	time.Sleep(e.Lease / 7)
}

// moveMembers chooses other members. In half of the moves, something else happens meanwhile.
func (e *elections) moveMembers(writer *candidate) {
	w := e.world
	w.count("move")
	var members []string
	for _, i := range e.random.Perm(len(w.hosts))[:3] {
		members = append(members, w.hosts[i].self.Name)
	}
	e.execute(fmt.Sprint("ALTER STREAM to ", members), func(ctx context.Context, s *session) error {
		_, err := s.catalog.Statements.AlterStream(ctx, catalog.AlterRequest{Name: contested, Place: &state.Placement{Members: members}})
		return err
	})
	if meanwhile := []func(*candidate){e.release, e.restart, e.moveSession}; e.random.IntN(2) == 0 {
		time.Sleep(between(e.random, 0, 5*e.Step()))
		meanwhile[e.random.IntN(len(meanwhile))](writer)
	}
	e.await("the move has ended", func() bool { return e.stream().Phase() == state.PhaseStable })
}

// drain drains a member, and makes it active again.
func (e *elections) drain(*candidate) {
	w := e.world
	w.count("drain")
	members := e.stream().Config.Members
	h := w.hostOf(members[e.random.IntN(len(members))])
	set := func(to state.NodeState) {
		e.execute(fmt.Sprint("ALTER NODE ", h, " ", to), func(ctx context.Context, s *session) error {
			_, err := s.catalog.Statements.ChangeNode(ctx, h.self.Name, to, false)
			return err
		})
	}
	set(state.NodeDraining)
	e.await(fmt.Sprint("the stream has left ", h), func() bool { return !slices.Contains(e.stream().Config.Nodes(), h.self.ID) })
	set(state.NodeActive)
}

// publish appends to a new shared stream. That needs the claims of the catalog and of a sequencer.
func (e *elections) publish(*candidate) {
	e.world.count("shared append")
	create := state.CreateRequest{Name: fmt.Sprint("shared", e.random.Uint32()), Shared: true}
	create.Lease = max(state.LeaseShared, tenure.StepsPerLease*e.Trip()).Round(time.Millisecond)
	d := e.create(create)
	req := sequencer.Request{Stream: d.ID, Name: d.Name, Rows: [][]byte{{1}}, Timeout: tenure.ElectionSteps*e.Step() + time.Second}
	for range 2 {
		e.execute("INSERT", func(ctx context.Context, s *session) error {
			if _, err := s.stream(ctx, d.Name, s.catalog.Stream); err != nil {
				return err
			}
			done := make(chan error, 1)
			if err := s.process.shared().NewSession().Append(ctx, req, func(r sequencer.Result) { done <- r.Err }); err != nil {
				return err
			}
			return <-done
		})
	}
}
