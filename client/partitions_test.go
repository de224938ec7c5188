package client_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/tools/longtest"
)

// part returns the fixture of a partition's stream, which may not exist yet.
func (f *fixture) part(i int) *fixture {
	return &fixture{f.TB, f.ctx, fmt.Sprintf("%s %03d", f.stream, i)}
}

// member is one instance of a service with partitions.
type member struct {
	*client.Partitions
	network  *network
	texts    []*text
	replicas []*client.Replica
}

func (f *fixture) join(name string, partitions int, lease time.Duration) *member {
	f.Helper()
	c, network := f.faultyClient()
	c.Logger = slog.New(slog.NewTextHandler(f.Output(), nil))
	ps, err := c.ReplicatePartitions(f.ctx, f.stream, nil, client.Options{Name: name, Create: true, Lease: lease})
	f.ok(err)
	m := &member{Partitions: ps, network: network}
	for i := range partitions {
		m.texts = append(m.texts, new(text))
		m.replicas = append(m.replicas, f.part(i).add(m, m.texts[i].state()))
	}
	return m
}

func (f *fixture) add(m *member, state client.State) *client.Replica {
	f.Helper()
	r, err := m.Add(f.stream, state)
	f.ok(err)
	return r
}

func (f *fixture) awaitLead(r *client.Replica) context.Context {
	f.Helper()
	leading, err := r.Lead(f.ctx)
	f.ok(err)
	return leading
}

func (m *member) leads() (n int) {
	for _, s := range m.Status() {
		if s.Leading {
			n++
		}
	}
	return n
}

func (m *member) connections() (n int) {
	m.network.mu.Lock()
	defer m.network.mu.Unlock()
	for _, c := range m.network.conns {
		if !c.closed.Load() {
			n++
		}
	}
	return n
}

// TestInterruptedClaimOfPartition fails if a partition waits for the lease of its own claim, which a node has granted just
// before the connection broke.
func TestInterruptedClaimOfPartition(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	anna := f.join("anna", 0, long)
	anna.network.breakAt.Store(new("RENEW STREAM"))
	r := f.part(0).add(anna, new(text).state())
	f.awaitLead(r)
	if anna.network.breakAt.Load() != nil {
		t.Fatal("no claim was interrupted")
	}
	f.propose(r, "a")
}

// TestPartitions_Slow fails if a command is lost, repeated or applied to another partition while leaders are spread and
// handed over and connections break, or if partitions keep sessions of their own.
func TestPartitions_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	f, n := newFixture(t), longtest.Or(20, 200)
	anna := f.join("anna", n, long)
	f.until("anna leads all", func() bool { return anna.leads() == n })
	ben := f.join("ben", n, long)

	writing, stop := context.WithCancel(f.ctx)
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	want := make([]string, n)
	pause := time.Duration(n) * time.Millisecond // on an overloaded cluster, each hand-over takes seconds
	for i := range n {
		writers.Go(func() {
			for k, tick := 0, time.Tick(pause); writing.Err() == nil; <-tick {
				k++
				command := fmt.Sprintf("<%d.%d>", i, k)
				switch _, err := []*member{anna, ben}[k%2].replicas[i].Propose(f.ctx, []byte(command)); {
				case err == nil:
					want[i] += command
				case !errors.Is(err, client.ErrNotLeader):
					t.Error(err)
				}
			}
		})
	}
	f.until("the leaders are even", func() bool { return anna.leads() == n/2 && ben.leads() == n/2 })
	anna.network.cut(false)
	f.ok(anna.HandOver(f.ctx))
	f.until("ben leads all", func() bool { return ben.leads() == n })
	stop()
	writers.Wait()
	for i := range n {
		f.wantState(anna.replicas[i], anna.texts[i], want[i])
		f.wantState(ben.replicas[i], ben.texts[i], want[i])
		f.until("anna knows the leader", func() bool { return anna.replicas[i].Leader().Name == "ben" })
	}
	f.until("ben has few sessions", func() bool { return ben.connections() <= 16 })
	f.ok(errors.Join(anna.Close(), ben.Close()))
}

// TestDistantSuccessor_Slow fails if an instance whose fetches take long cannot be handed a busy partition.
func TestDistantSuccessor_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	f := newFixture(t)
	anna, ben := f.join("anna", 2, long), f.join("ben", 2, long)
	f.until("the leaders are even", func() bool { return anna.leads() == 1 && ben.leads() == 1 })
	ben.network.delay.Store(int64(600 * time.Millisecond))

	writing, stop := context.WithCancel(f.ctx)
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	var written atomic.Int64
	writer.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); writing.Err() == nil; <-tick {
			for _, r := range anna.replicas { // the two may still swap their partitions
				if _, err := r.Propose(f.ctx, nil); err == nil {
					written.Add(1)
				}
			}
		}
	})
	f.until("ben has fetched several times", func() bool { return written.Load() > 250 })
	patient, cancel := context.WithTimeout(f.ctx, time.Minute)
	defer cancel()
	f.ok(anna.HandOver(patient))
	f.until("ben leads all", func() bool { return ben.leads() == 2 })
	ben.network.delay.Store(0)
}

// TestHungPartition_Slow fails if an Apply that hangs holds up another partition, hides its lag, or keeps its own
// partition from an instance that works; or if the partitions of an instance that is cut off stay without a leader.
func TestHungPartition_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	f := newFixture(t)
	anna := f.join("anna", 1, 2*time.Second)
	state, resume := hanging(new(text))
	defer resume()
	hung := f.part(1).add(anna, state)
	go func() {
		for _, err := hung.Lead(f.ctx); err == nil; _, err = hung.Lead(f.ctx) {
			if _, err := hung.Propose(f.ctx, []byte("hang")); err == nil {
				return
			}
		}
	}()
	f.until("it hangs", func() bool { return hung.Lag() > 0 })
	write := func(r *client.Replica) {
		f.until("a write succeeds", func() bool { _, err := r.Propose(f.ctx, nil); return err == nil })
	}
	write(anna.replicas[0])
	ben := f.join("ben", 2, 2*time.Second)
	write(ben.replicas[1])
	f.until("the lag grows", func() bool { return anna.Status()[1].Lag >= 2 })
	f.until("ben sees who lags and who leads", func() bool {
		all := ben.Instances()
		return len(all) == 2 && all[0].Partitions[1].Lag >= 2 && !all[0].Partitions[1].Ready &&
			len(all[1].Partitions) == 2 && all[1].Partitions[1].Leading
	})
	anna.network.deafen()
	write(ben.replicas[0])
	f.until("ben is alone", func() bool { return len(ben.Instances()) == 1 })
	anna.network.cut(false)
}

// TestStalledPartitions_Slow fails if streams without a majority end the leadership of others in their session.
func TestStalledPartitions_Slow(t *testing.T) {
	longtest.Slow(t)
	f, stalled := newFixture(t), longtest.Or(1, 8)
	for i := range stalled {
		f.part(i).exec("CREATE STREAM %s WITH (members = '{n3}')")
	}
	anna := f.join("anna", stalled+4, 10*time.Second)
	var reigns []context.Context
	for _, r := range anna.replicas {
		reigns = append(reigns, f.awaitLead(r))
	}
	f.ok(cluster.Freeze("n3"))
	defer func() { f.ok(cluster.Thaw("n3")) }()
	for _, r := range anna.replicas[:stalled] {
		brief, cancel := context.WithTimeout(f.ctx, 20*time.Millisecond)
		_, _ = r.Propose(brief, []byte("stuck")) // it stays in flight
		cancel()
	}
	for more := true; more; more = longtest.Or(false, true) && reigns[0].Err() == nil {
		for i := stalled; i < len(reigns); i++ {
			f.propose(anna.replicas[i], "a")
			f.ok(context.Cause(reigns[i]))
		}
	}
}

// TestPartitionBesideReplicate fails if the two calls cannot take turns in one stream, with large commands and snapshots.
func TestPartitionBesideReplicate(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	anna, large := f.join("anna", 1, long), strings.Repeat("0123456789", 60_000)
	a, part := anna.replicas[0], f.part(0)
	f.awaitLead(a)
	f.propose(a, "a", large)
	f.ok(a.Snapshot(f.ctx))
	var ben, again text
	b := part.replicate(&ben, client.Options{Name: "ben"})
	part.awaitStandbys(1)
	f.ok(a.Resign(f.ctx))
	f.awaitLead(b)
	f.propose(b, large, "b")
	want := "a" + large + large + "b"
	f.until("anna follows without a Sync", func() bool { return anna.texts[0].String() == want })
	f.ok(b.Snapshot(f.ctx))

	_, err := anna.Add(part.stream, again.state())
	f.fails(err, nil, "remove it first")
	f.ok(anna.Remove(part.stream))
	a = part.add(anna, again.state())
	f.ok(b.Close())
	f.awaitLead(a)
	f.wantState(a, &again, want)
}

// TestFailingPartitions fails if a partition goes on in a log that does not fit its state, or takes others with it.
func TestFailingPartitions(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	_, err := f.client().ReplicatePartitions(f.ctx, f.stream, nil, client.Options{})
	f.fails(err, nil, "CREATE STREAM")
	anna := f.join("anna", 4, brief)
	for _, r := range anna.replicas {
		f.awaitLead(r)
		f.propose(r, "a")
	}
	stops := func(r *client.Replica, want error, text string) {
		t.Helper()
		f.until("the replica stops", func() bool { return r.Context().Err() != nil })
		f.fails(context.Cause(r.Context()), want, text)
	}
	_, err = anna.replicas[0].Propose(f.ctx, []byte("poison"))
	f.fails(err, client.ErrUnknown, "")
	stops(anna.replicas[0], nil, "cannot digest it")

	f.part(1).exec("DROP STREAM %s FORCE", "CREATE STREAM %s")
	stops(anna.replicas[1], client.ErrDiverged, "")

	f.ok(anna.Remove(f.part(2).stream))
	anna.texts[2].at.Term++ // as if a recovery had replaced the entry
	f.fails(f.part(2).add(anna, anna.texts[2].state()).Sync(f.ctx), client.ErrDiverged, "has term")

	f.propose(anna.replicas[3], "b")
	f.fails(anna.Status()[0].Err, nil, "cannot digest it")
	f.fails(anna.Close(), client.ErrDiverged, "cannot digest it")
}

// TestRenamedPartition fails if a command or an entry reaches another partition whose stream has taken over the name.
func TestRenamedPartition(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	anna := f.join("anna", 2, brief)
	for _, r := range anna.replicas {
		f.awaitLead(r)
	}
	f.part(0).exec("ALTER STREAM %s RENAME TO " + pgx.Identifier{f.part(2).stream}.Sanitize() + " FORCE")
	f.part(1).exec("ALTER STREAM %s RENAME TO " + pgx.Identifier{f.part(0).stream}.Sanitize() + " FORCE")
	_, err := anna.replicas[0].Propose(f.ctx, []byte("a"))
	f.fails(err, client.ErrNotLeader, "")
	f.part(0).wantLog()

	f.part(0).exec("DROP STREAM %s FORCE", "CREATE STREAM %s", "CLAIM STREAM %s", `INSERT INTO %s (data) VALUES ('\xf862')`)
	f.fails(anna.replicas[0].Fetch(f.ctx, 1), client.ErrDiverged, "")
}

// TestPartitionSnapshotIsReplaced_Slow fails if the leader of a partition does not notice a TRIM.
func TestPartitionSnapshotIsReplaced_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	f := newFixture(t)
	a := f.join("anna", 1, long).replicas[0]
	f.awaitLead(a)
	f.propose(a, "a", "b")
	f.part(0).exec("SET walle_client.service = '*'", "TRIM STREAM %s TO 3")
	ben := f.join("ben", 1, long) // it has to wait for the new snapshot
	f.wantState(ben.replicas[0], ben.texts[0], "ab")
}
