package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/tools/longtest"
)

// checkpointed returns a state whose references are its whole text.
func (s *text) checkpointed() client.State {
	state := s.state()
	state.Checkpoint = func(context.Context, client.Position) (client.Position, []byte, error) {
		at, data := s.moment()
		return at, data, nil
	}
	state.Fetch = func(_ context.Context, at client.Position, reference []byte) (client.Position, error) {
		return s.load(at, reference)
	}
	return state
}

func (s *text) moment() (client.Position, []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.at, []byte(string(s.data))
}

func (s *text) load(at client.Position, data []byte) (client.Position, error) {
	return at, s.state().Restore(at, strings.NewReader(string(data)))
}

// run replicates a state, and waits until it leads unless it is ReadOnly.
func (f *fixture) run(state client.State, opts client.Options) *client.Replica {
	f.Helper()
	opts.Lease = long
	r, err := f.client().Replicate(f.ctx, f.stream, state, opts)
	f.ok(err)
	if !opts.ReadOnly {
		f.awaitLead(r)
	}
	return r
}

// wantFetched demands the state that an empty instance gets.
func (f *fixture) wantFetched(want string) {
	f.Helper()
	var s text
	r := f.run(s.checkpointed(), client.Options{ReadOnly: true})
	f.wantState(r, &s, want)
	f.ok(r.Close())
}

func (f *fixture) wantOldest(want int64) {
	f.Helper()
	if first, err := f.client().Oldest(f.ctx, f.stream); first != want {
		f.Fatalf("the stream begins at entry %d (%v), want %d", first, err, want)
	}
}

// TestCheckpoints fails if a service cannot change from snapshots to checkpoints and back, or if a leader trims or
// releases more than up to the previous checkpoint.
func TestCheckpoints(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var anna, ben text
	a := f.lead(&anna, client.Options{})
	f.propose(a, "a", "b")
	f.ok(a.Snapshot(f.ctx))
	f.ok(a.Close())

	state, released := ben.checkpointed(), make(chan client.Position, 3)
	state.Release = func(_ context.Context, before client.Position) error { released <- before; return nil }
	b := f.run(state, client.Options{SnapshotBytes: 1})
	for _, command := range []string{"c", "d", "e"} {
		previous, _ := ben.moment()
		f.propose(b, command)
		if before := <-released; before != previous {
			t.Fatalf("checkpoints before %v are released, want %v", before, previous)
		}
		f.wantOldest(previous.Entry)
	}
	f.wantFetched("abcde")
	f.ok(b.Close())

	_, err := f.client().Replicate(f.ctx, f.stream, anna.state(), client.Options{})
	f.fails(err, client.ErrTrimmed, "State.Fetch is nil")
	f.ok(f.lead(&ben, client.Options{}).Snapshot(f.ctx))
	f.wantState(f.replicate(&anna, client.Options{}), &anna, "abcde")
}

// TestLateRelease fails if a leader's Release, which may take effect at any later time, covers a successor's checkpoint.
func TestLateRelease(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var anna, ben text
	a := f.run(anna.checkpointed(), client.Options{})
	f.propose(a, "a")
	f.ok(a.Close())
	first := f.lead(new(text), client.Options{})
	f.ok(first.Snapshot(f.ctx)) // at an anchor, which becomes ben's position and not anna's
	f.ok(first.Close())

	var released client.Position
	for _, s := range []*text{&ben, &anna} {
		state := s.checkpointed()
		state.Release = func(_ context.Context, before client.Position) error { released = before; return nil }
		r, earlier := f.run(state, client.Options{}), released
		f.ok(r.Snapshot(f.ctx))
		f.ok(r.Close())
		if saved, _ := s.moment(); saved.Entry < earlier.Entry {
			t.Errorf("the log needs the checkpoint of entry %d, and those before %d are released", saved.Entry, earlier.Entry)
		}
	}
}

// TestCheckpointPosition fails if commands wait for a checkpoint, or if the log is trimmed for one that is not of this log.
func TestCheckpointPosition(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var anna text
	var a *client.Replica
	var falsify func(*client.Position, *[]byte)
	state := anna.checkpointed()
	state.Checkpoint = func(context.Context, client.Position) (client.Position, []byte, error) {
		f.propose(a, "x")
		at, data := anna.moment()
		falsify(&at, &data)
		return at, data, nil
	}
	a = f.run(state, client.Options{})
	f.ok(a.Snapshot(f.ctx)) // there is nothing to save
	f.propose(a, "a", "b")
	for _, falsify = range []func(*client.Position, *[]byte){
		func(at *client.Position, _ *[]byte) { at.Entry -= 2 },
		func(at *client.Position, _ *[]byte) { at.Entry++ },
		func(at *client.Position, _ *[]byte) { at.Term++ },
		func(at *client.Position, _ *[]byte) { at.Term = 0 },
		func(at *client.Position, _ *[]byte) { at.Stream = 0 },
		func(_ *client.Position, reference *[]byte) { *reference = make([]byte, 1<<17) },
	} {
		f.fails(a.Snapshot(f.ctx), nil, "take a checkpoint")
	}
	f.wantOldest(1)
	falsify = func(*client.Position, *[]byte) {}
	f.ok(a.Snapshot(f.ctx))
	f.wantOldest(9)
	f.wantFetched("abxxxxxxx")
}

// TestCheckpointIsRetried fails if a checkpoint that has failed waits for more commands, or if one holds up Close.
func TestCheckpointIsRetried(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var calls atomic.Int32
	state := new(text).checkpointed()
	state.Checkpoint = func(ctx context.Context, at client.Position) (client.Position, []byte, error) {
		if calls.Add(1) > 1 {
			<-ctx.Done()
		}
		return at, nil, errors.New("the store is down")
	}
	a := f.run(state, client.Options{SnapshotBytes: 1})
	f.propose(a, "a")
	f.until("it is called again", func() bool { return calls.Load() == 2 })
	f.ok(a.Close())
	f.wantLog("\xf8a")
}

// TestFetch fails unless a fetch is repeated with the newest reference, and counts only at a position of the log.
func TestFetch(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var anna, ben, carl text
	a := f.run(anna.checkpointed(), client.Options{})
	f.propose(a, "a", "b")
	f.ok(a.Snapshot(f.ctx))
	early, _ := anna.moment()

	var asked []string
	state := ben.checkpointed()
	state.Fetch = func(_ context.Context, at client.Position, reference []byte) (client.Position, error) {
		asked = append(asked, string(reference))
		f.propose(a, fmt.Sprint(len(asked)))
		switch len(asked) {
		case 1:
			f.ok(a.Snapshot(f.ctx))
			return at, errors.New("the peer is down")
		case 2:
			return ben.load(early, []byte("ab"))
		}
		defer f.propose(a, "z")
		return ben.load(anna.moment())
	}
	f.wantState(f.run(state, client.Options{ReadOnly: true}), &ben, "ab123z")
	if got := fmt.Sprint(asked); got != "[ab ab1 ab1]" {
		t.Errorf("the references were %s", got)
	}

	state = carl.checkpointed()
	state.Fetch = func(context.Context, client.Position, []byte) (client.Position, error) {
		at, _ := anna.moment()
		return carl.load(client.Position{Entry: at.Entry}, []byte("of any stream"))
	}
	_, err := f.client().Replicate(f.ctx, f.stream, state, client.Options{})
	f.fails(err, client.ErrDiverged, "fetch the checkpoint")
}

// TestTrimmedCheckpoint fails if instances that have all commands cannot restart after a TRIM has taken the whole log.
func TestTrimmedCheckpoint(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var anna text
	a := f.run(anna.checkpointed(), client.Options{})
	f.propose(a, "a", "b")
	f.ok(a.Snapshot(f.ctx))
	f.exec("TRIM STREAM %s TO 4")
	f.ok(a.Close())
	f.propose(f.run(anna.checkpointed(), client.Options{}), "c")
	f.wantFetched("abc")
	if anna.restores > 0 {
		t.Error("the instance has fetched what it had")
	}
}

// TestKeepLog fails if recent commands or the checkpoint before them are trimmed, or older ones are not.
func TestKeepLog(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var anna text
	a := f.run(anna.checkpointed(), client.Options{KeepLog: time.Hour})
	for range 2 {
		f.propose(a, "a", "b")
		f.ok(a.Snapshot(f.ctx))
	}
	f.wantOldest(1)
	f.ok(a.Close())

	const keep = 300 * time.Millisecond
	began := time.Now()
	a = f.run(anna.checkpointed(), client.Options{KeepLog: keep})
	f.until("the checkpoints are old", func() bool { return time.Since(began) > keep })
	began = time.Now()
	f.propose(a, "c")
	f.ok(a.Snapshot(f.ctx))
	if time.Since(began) < keep { // or the last one is old too
		f.wantOldest(5)
	}
	f.wantFetched("ababc")
}

// TestMistakenDrop fails if a state that has outlived its stream gets an empty one, or cannot become a new one.
func TestMistakenDrop(t *testing.T) {
	t.Parallel()
	service := newFixture(t)
	member, f := service.join("anna", 1, brief), service.part(0)
	anna, running := member.texts[0], member.replicas[0]
	f.awaitLead(running)
	f.propose(running, "a")
	f.exec("DROP STREAM %s FORCE")
	<-running.Context().Done()
	f.fails(member.Remove(f.stream), client.ErrDiverged, "Client.Import")
	restarted := f.add(member, anna.state())
	<-restarted.Context().Done()
	f.fails(member.Remove(f.stream), client.ErrDiverged, "Client.Import")
	c := f.client()
	_, err := c.Replicate(f.ctx, f.stream, anna.state(), client.Options{Create: true})
	f.fails(err, client.ErrDiverged, "Client.Import")

	f.exec("CREATE STREAM %s") // fails if an instance has created it
	var early text
	follower := f.run(early.checkpointed(), client.Options{ReadOnly: true})
	anna.at, err = c.ImportCheckpoint(f.ctx, f.stream, anna.data, client.Options{Create: true})
	f.ok(err)
	_, err = c.ImportCheckpoint(f.ctx, f.stream, nil, client.Options{})
	f.fails(err, client.ErrNotEmpty, "")
	a := f.add(member, anna.checkpointed())
	f.awaitLead(a)
	f.propose(a, "b")
	f.wantState(follower, &early, "ab")
	f.wantFetched("ab")
}

// TestCheckpointOfAnotherStream fails if a replica that is about to fetch takes a reference from a new stream of that name.
func TestCheckpointOfAnotherStream(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var anna text
	a := f.run(anna.checkpointed(), client.Options{})
	f.propose(a, "a")
	f.ok(a.Close())
	f.exec("DROP STREAM %s")
	c := f.client()
	_, err := c.ImportCheckpoint(f.ctx, f.stream, []byte("other"), client.Options{Create: true})
	f.ok(err)
	err = a.LoadLast(f.ctx)
	if _, data := anna.moment(); string(data) != "a" {
		t.Fatalf("the state has become %q", data)
	}
	f.fails(err, client.ErrDiverged, "")
	_, err = c.Replicate(f.ctx, f.stream, anna.checkpointed(), client.Options{})
	f.fails(err, client.ErrDiverged, "Keep this state")
}

// TestSnapshotsOnRequest fails if a program cannot take the snapshots of several replicas at one moment.
func TestSnapshotsOnRequest(t *testing.T) {
	t.Parallel()
	const n = 3
	f := newFixture(t)
	c := f.client()
	c.MaxSnapshots = 1
	var begun atomic.Int32
	together, meet := context.WithCancel(f.ctx)
	defer meet()
	results := make(chan error, n)
	for i := range n {
		state := new(text).state()
		state.Snapshot = func() (func(io.Writer) error, error) {
			begun.Add(1)
			<-together.Done()
			return writing("ab", nil), nil
		}
		r, err := c.Replicate(f.ctx, f.part(i).stream, state, client.Options{Create: true, Lease: long})
		f.ok(err)
		f.awaitLead(r)
		f.propose(r, "a", "b")
		go func() { results <- r.Snapshot(f.ctx) }()
	}
	f.until("all have begun", func() bool { return begun.Load() == n })
	meet()
	for range n {
		f.ok(<-results)
	}
}

type meteredConn struct {
	net.Conn
	received *atomic.Int64
}

func (c meteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	return n, err
}

func (f *fixture) meteredClient() (c *client.Client, received *atomic.Int64) {
	c, received = f.client(), new(atomic.Int64)
	c.WrapSockets(func(socket net.Conn) net.Conn { return meteredConn{socket, received} })
	return c, received
}

// TestSnapshotsAreSkipped fails if an instance downloads a snapshot that it does not need, or one that it needs twice.
func TestSnapshotsAreSkipped(t *testing.T) {
	t.Parallel()
	f, data := newFixture(t), strings.Repeat("x", 1<<20)
	at, err := f.client().Import(f.ctx, f.stream, writing(data, nil), client.Options{})
	f.ok(err)
	c, received := f.meteredClient()
	opts := client.Options{ReadOnly: true}
	parts, err := c.ReplicatePartitions(f.ctx, f.stream, map[string]client.State{f.stream: (&text{at: at}).state()}, opts)
	f.ok(err)
	empty, err := c.Replicate(f.ctx, f.stream, new(text).state(), opts)
	f.ok(err)
	f.ok(f.lead(new(text), client.Options{}).Snapshot(f.ctx))
	f.ok(errors.Join(empty.Sync(f.ctx), parts.Replica(f.stream).Sync(f.ctx)))
	if n := received.Load(); n > 3<<19 {
		t.Errorf("%d bytes were received for one restore of %d", n, len(data))
	}
}

// TestSnapshotsTakeTurns_Slow fails if an instance takes all its snapshots at once, or abandons one to spread the leaders.
func TestSnapshotsTakeTurns_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	const n, most = 12, 8
	f := newFixture(t)
	c := f.client()
	c.MaxSnapshots = most
	ps, err := c.ReplicatePartitions(f.ctx, f.stream, nil, client.Options{Name: "anna", Create: true, Lease: long, SnapshotBytes: 1})
	f.ok(err)
	anna, writing := &member{Partitions: ps}, make(chan int, n)
	paused, resume := context.WithCancel(f.ctx)
	defer resume()
	var reigns []context.Context
	began := time.Now()
	for i := range n {
		state := new(text).state()
		state.Snapshot = func() (func(io.Writer) error, error) {
			return func(io.Writer) error { writing <- i; <-paused.Done(); return nil }, nil
		}
		anna.replicas = append(anna.replicas, f.part(i).add(anna, state))
	}
	for _, r := range anna.replicas {
		reigns = append(reigns, f.awaitLead(r))
		f.propose(r, "")
	}
	ben := f.join("ben", n, long)
	f.until("anna waits to hand a partition over", func() bool { return anna.WaitsForSnapshot() || ben.leads() == n/2 })
	if len(writing) > most && time.Since(began) < client.SnapshotStall {
		t.Errorf("%d snapshots run at once", len(writing))
	}
	for range most {
		f.ok(context.Cause(reigns[<-writing]))
	}
	resume()
	f.until("the leaders are even", func() bool { return ben.leads() == n/2 })
}

// TestFullDisk fails if a leader keeps more than its last snapshot after a disk was full.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	a, c := f.lead(new(text), client.Options{SnapshotBytes: 200}), f.client()
	awaitOldest := func(want int64) {
		f.until("the log is trimmed", func() bool { first, _ := c.Oldest(f.ctx, f.stream); return first == want })
	}
	f.propose(a, "a", "b")
	f.awaitSnapshot()
	f.ok(a.Sync(f.ctx))
	f.wantOldest(1)
	a.NoteFullDisk()
	awaitOldest(2)
	f.propose(a, "c", "d")
	awaitOldest(6)
	f.wantFetched("abcd")
}
