package client_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/tools/longtest"
)

// bucket is a store of checkpoints. Their references are numbers, from 1 on.
type bucket struct {
	objects              sync.Map
	uploads, fromScratch atomic.Int32
	away                 atomic.Bool
}

var errAway = errors.New("the bucket is away")

func (b *bucket) state(s *text) client.State {
	state := s.state()
	state.Checkpoint = func(ctx context.Context, _ client.Position) (client.Position, []byte, error) {
		at, data := s.moment()
		if b.away.Load() {
			return at, nil, errAway
		}
		if client.FromScratch(ctx) {
			b.fromScratch.Add(1)
		}
		name := fmt.Sprint(b.uploads.Add(1))
		b.objects.Store(name, data)
		return at, []byte(name), nil
	}
	state.Fetch = func(_ context.Context, at client.Position, name []byte) (client.Position, error) {
		data, ok := b.objects.Load(string(name))
		if !ok {
			return at, fmt.Errorf("checkpoint %s is damaged", name)
		}
		return s.load(at, data.([]byte))
	}
	return state
}

// Write lets a text collect a log.
func (s *text) Write(p []byte) (int, error) {
	s.add(client.Position{}, p)
	return len(p), nil
}

// instance starts an instance of the fixture's service, without partitions.
func (f *fixture) instance(name string, opts client.Options) (_ *member, log *text) {
	f.Helper()
	c, log := f.client(), new(text)
	c.Logger = slog.New(slog.NewTextHandler(log, nil))
	opts.Name, opts.Create, opts.Lease = name, true, long
	ps, err := c.ReplicatePartitions(f.ctx, f.stream, nil, opts)
	f.ok(err)
	return &member{Partitions: ps}, log
}

// checkpointEach proposes commands to a leader with a SnapshotBytes of 1, and waits for the mark after each.
func (f *fixture) checkpointEach(r *client.Replica, s *text, commands ...string) {
	f.Helper()
	for _, command := range commands {
		f.propose(r, command)
		at, _ := s.moment()
		f.ok(r.AwaitEntry(f.ctx, at.Entry+1))
	}
}

func (f *fixture) awaitOldest(least int64) {
	f.Helper()
	c := f.client()
	f.until("the log is trimmed", func() bool { first, _ := c.Oldest(f.ctx, f.stream); return first >= least })
}

// brief makes a test fail soon that waits in vain.
func (f *fixture) brief() *fixture {
	ctx, cancel := context.WithTimeout(f.ctx, 45*time.Second)
	f.Cleanup(cancel)
	return &fixture{f.TB, ctx, f.stream}
}

// TestDamagedCheckpoint fails if an instance does not start from the checkpoint before some damaged ones, if it gives up
// that whole one before it has taken another, or if the new one may build on the damaged ones.
func TestDamagedCheckpoint(t *testing.T) {
	t.Parallel()
	f, store := newFixture(t).brief(), new(bucket)
	var anna, ben text
	a := f.run(store.state(&anna), client.Options{})
	f.propose(a, "a", "b")
	f.ok(a.Snapshot(f.ctx))
	f.ok(a.Close())
	a = f.run(store.state(&anna), client.Options{SnapshotBytes: 1, KeepLog: time.Hour})
	f.checkpointEach(a, &anna, "c", "d")
	f.until("KeepLog is blamed for a full log", func() bool { a.NoteFullDisk(); return a.CheckpointStatus().Err != nil })
	f.fails(a.CheckpointStatus().Err, nil, "KeepLog")
	f.ok(a.Close())
	store.objects.Delete("2")
	store.objects.Delete("3")

	b := f.run(store.state(&ben), client.Options{SnapshotBytes: -1})
	f.wantState(b, &ben, "abcd")
	f.fails(b.CheckpointStatus().Err, nil, "checkpoint 3 is damaged")
	b.NoteFullDisk()
	f.until("it refuses to trim", func() bool { return strings.Contains(fmt.Sprint(b.CheckpointStatus().Err), "waits for") })
	f.ok(b.Close())

	c := f.run(store.state(new(text)), client.Options{})
	f.until("it is replaced", func() bool { return c.CheckpointStatus().Err == nil })
	f.wantOldest(2)
	if n := store.fromScratch.Load(); n != 2 {
		t.Errorf("%d checkpoints were taken from scratch, want that of Snapshot and the replacement", n)
	}
}

// TestCheckpointOnRequest_Slow fails if an instance that cannot fetch the only checkpoint gets no other, or if Instances
// hides the failures.
func TestCheckpointOnRequest_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	f, store := newFixture(t).brief(), new(bucket)
	anna, _ := f.instance("anna", client.Options{})
	a := f.add(anna, store.state(new(text)))
	f.awaitLead(a)
	f.propose(a, "a", "b")
	began := time.Now()
	f.ok(a.Snapshot(f.ctx))
	store.objects.Clear()
	store.away.Store(true)

	var state text
	ben, _ := f.instance("ben", client.Options{})
	b := f.add(ben, store.state(&state))
	var all []client.Instance
	f.until("anna is seen to fail", func() bool {
		all = ben.Instances()
		return len(all) == 2 && all[0].Partitions[0].Checkpoint.Err != nil
	})
	f.fails(all[0].Partitions[0].Checkpoint.Err, nil, errAway.Error())
	f.fails(all[1].Partitions[0].Checkpoint.Err, nil, "checkpoint 1 is damaged")
	f.fails(anna.Status()[0].Checkpoint.Err, errAway, "")
	for _, s := range []client.CheckpointStatus{all[0].Partitions[0].Checkpoint, anna.Status()[0].Checkpoint, b.CheckpointStatus()} {
		if s.Age < 50*time.Millisecond || s.Age > time.Since(began)+time.Second {
			t.Errorf("a checkpoint of %v ago has the age %v", time.Since(began), s.Age)
		}
	}
	store.away.Store(false)
	f.wantState(b, &state, "ab")
	f.ok(b.CheckpointStatus().Err)
	if n := store.uploads.Load(); n != 2 {
		t.Errorf("%d checkpoints were taken, want 2", n)
	}
}

// TestDoubtOutlastsInstance_Slow fails if a full log is trimmed up to a checkpoint that another instance could not fetch.
func TestDoubtOutlastsInstance_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	f, store, state := newFixture(t).brief(), new(bucket), new(text)
	anna, log := f.instance("anna", client.Options{SnapshotBytes: 1})
	a := f.add(anna, store.state(state))
	f.awaitLead(a)
	f.checkpointEach(a, state, "a", "b", "c")
	f.awaitOldest(3)
	store.objects.Clear()
	store.away.Store(true)
	ben, _ := f.instance("ben", client.Options{})
	f.add(ben, store.state(new(text)))
	f.until("anna tries to replace it", func() bool { return a.CheckpointStatus().Err != nil })
	f.ok(ben.Remove(f.stream))
	f.until("ben asks no more", func() bool { all := anna.Instances(); return len(all) == 2 && all[1].Partitions == nil })

	a.NoteFullDisk()
	f.until("anna refuses to trim", func() bool { return strings.Contains(log.String(), "waits for a new checkpoint") })
	f.wantOldest(3)
	store.away.Store(false)
	f.awaitOldest(5)
}

// TestSlowFetch_Slow fails if the leader trims what a fetching instance needs, or keeps that beyond its limit, against a
// full disk, or afterwards.
func TestSlowFetch_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		limit         int64
		full, fetches bool // again
	}{"kept": {1000, false, false}, "limit": {300, false, true}, "full": {1000, true, true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, opts := newFixture(t).brief(), client.Options{SnapshotBytes: 1, CatchUpBytes: c.limit}
			var leading, joining text
			anna, _ := f.instance("anna", opts)
			a := f.add(anna, leading.checkpointed())
			f.awaitLead(a)
			f.checkpointEach(a, &leading, "a", "b", "c")
			f.awaitOldest(3)

			downloading, finish := context.WithCancel(f.ctx)
			defer finish()
			state := joining.checkpointed()
			state.Fetch = func(_ context.Context, at client.Position, reference []byte) (client.Position, error) {
				<-downloading.Done()
				return joining.load(at, reference)
			}
			ben, log := f.instance("ben", opts)
			b := f.add(ben, state)
			f.until("anna hears of the fetch", a.IsNeeded)
			f.checkpointEach(a, &leading, "d", "e", "f", "g")
			if c.full {
				a.NoteFullDisk()
			}
			if c.fetches {
				f.awaitOldest(11)
			}
			finish()
			f.wantState(b, &joining, "abcdefg")
			if (joining.restores > 1) != c.fetches || strings.Contains(log.String(), "CatchUpBytes") != c.fetches {
				t.Errorf("ben has fetched %d times, and logged: %s", joining.restores, log)
			}
			f.awaitOldest(11)
		})
	}
}

// TestKeepLogExpires_Slow fails if commands outlast KeepLog because no others follow, under their leader or the next.
func TestKeepLogExpires_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	f, opts := newFixture(t).brief(), client.Options{SnapshotBytes: 1, KeepLog: 2 * time.Second}
	var anna text
	a := f.run(anna.checkpointed(), opts)
	f.checkpointEach(a, &anna, "a", "b", "c")
	f.awaitOldest(3)
	f.checkpointEach(a, &anna, "d", "e")
	f.ok(a.Close())
	f.run(anna.checkpointed(), opts)
	f.awaitOldest(7)
	f.wantOldest(7)
}

// TestLoadDuringCheckpoint fails if a load that arrives during a checkpoint stays until SnapshotBytes more have followed.
func TestLoadDuringCheckpoint(t *testing.T) {
	t.Parallel()
	f, command := newFixture(t).brief(), strings.Repeat("x", 1000)
	began, loaded := make(chan struct{}, 3), make(chan struct{})
	state := new(text).checkpointed()
	state.Checkpoint = func(ctx context.Context, at client.Position) (client.Position, []byte, error) {
		began <- struct{}{}
		select {
		case <-loaded:
		case <-ctx.Done():
		}
		return at, nil, nil
	}
	a := f.run(state, client.Options{SnapshotBytes: 1000})
	f.propose(a, command)
	<-began
	f.propose(a, command, command, command)
	if a.CheckpointStatus().Overdue <= 0 {
		t.Error("a checkpoint that hangs is not overdue")
	}
	close(loaded)
	f.ok(a.AwaitEntry(f.ctx, 6)) // the second mark
	f.propose(a, "x")
	f.awaitOldest(4)
}

// TestStateSync fails if a replica goes on before its state is durable up to the last checkpoint.
func TestStateSync(t *testing.T) {
	t.Parallel()
	f := newFixture(t).brief()
	var anna, ben text
	var disk atomic.Value
	start := func(failure error) (*client.Replica, error) {
		disk.Store("")
		state := ben.checkpointed()
		state.Fetch = func(context.Context, client.Position, []byte) (client.Position, error) {
			return ben.load(anna.moment())
		}
		state.Sync = func() error { disk.Store(ben.String()); return failure }
		return f.client().Replicate(f.ctx, f.stream, state, client.Options{ReadOnly: true})
	}
	wantDurable := func(want string) {
		t.Helper()
		if disk.Load() != want {
			t.Fatalf("the disk has %q, want %q", disk.Load(), want)
		}
	}
	a := f.run(anna.checkpointed(), client.Options{})
	f.propose(a, "a", "b")
	f.ok(a.Snapshot(f.ctx))
	f.propose(a, "c") // so the fetched state lies behind the mark
	b, err := start(nil)
	f.ok(err)
	wantDurable("abc")

	f.propose(a, "d")
	f.ok(a.Snapshot(f.ctx))
	f.propose(a, "e")
	f.wantState(b, &ben, "abcde")
	wantDurable("abcd")

	f.ok(b.Close())
	_, err = start(errAway)
	f.fails(err, errAway, "sync the state")
}

// TestFullLog_Slow fails if commands do not work again after an outage of the checkpoints has filled the quota, although
// the leaders have changed meanwhile, and no single partition has reached SnapshotBytes.
func TestFullLog_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	f, store, n := newFixture(t), new(bucket), longtest.Or(4, 32)
	role := fmt.Sprint("tenant", streams.Add(1))
	f.exec("CREATE ROLE " + role)
	start := func(name string) *member {
		m, _ := f.instance(name, client.Options{})
		for i := range n {
			m.texts = append(m.texts, new(text))
			m.replicas = append(m.replicas, f.part(i).add(m, store.state(m.texts[i])))
		}
		f.until("it leads", func() bool { return m.leads() == n })
		return m
	}
	var load strings.Builder
	for load.Len() < 400_000 {
		load.WriteString(rand.Text())
	}
	store.away.Store(true)
	anna := start("anna")
	for i, r := range anna.replicas {
		f.part(i).exec("ALTER STREAM %s OWNER TO " + role)
		f.propose(r, load.String(), "")
	}
	announcements := &fixture{t, f.ctx, f.stream + "_instances"}
	announcements.exec("ALTER STREAM %s OWNER TO "+role, fmt.Sprintf("ALTER ROLE %s SET max_stored_bytes = %d", role, n*100_000))
	f.until("the quota is reached", func() bool { _, err := anna.replicas[0].Propose(f.ctx, nil); return err != nil })
	f.ok(anna.Close())

	ben := start("ben")
	f = f.brief()
	f.until("the failure shows", func() bool { return errors.Is(ben.Status()[0].Checkpoint.Err, errAway) })
	_, err := ben.replicas[0].Propose(f.ctx, nil)
	f.fails(err, nil, "53100")
	store.away.Store(false)
	for i, r := range ben.replicas { // the first needs the space of the others, which get no commands
		f.until("commands work", func() bool { _, err := r.Propose(f.ctx, []byte("z")); return err == nil })
		var fresh text
		f.wantState(f.part(i).run(store.state(&fresh), client.Options{ReadOnly: true}), &fresh, load.String()+"z")
	}
}
