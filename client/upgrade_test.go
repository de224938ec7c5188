package client_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/tools/longtest"
)

var version1, version2 = []string{"add"}, []string{"add", "new"}

// deploy starts an instance of a version with some of the service's partitions.
func (f *fixture) deploy(name string, version []string, opts client.Options, partitions ...int) *member {
	f.Helper()
	c, network := f.faultyClient()
	c.Logger = slog.New(slog.NewTextHandler(f.Output(), nil))
	m, states := &member{network: network}, map[string]client.State{}
	for _, i := range partitions {
		s := new(text)
		m.texts, states[f.part(i).stream] = append(m.texts, s), s.version(version...)
	}
	opts.Name, opts.Create = name, true
	var err error
	m.Partitions, err = c.ReplicatePartitions(f.ctx, f.stream, states, opts)
	f.ok(err)
	for _, i := range partitions {
		m.replicas = append(m.replicas, m.Replica(f.part(i).stream))
	}
	return m
}

// TestUpgradeOfPartitions fails if Upgrade passes over an old instance, or leaves out a partition that only another instance
// has; or if an added partition gets other names than the rest.
func TestUpgradeOfPartitions(t *testing.T) {
	t.Parallel()
	f, opts := newFixture(t), client.Options{Lease: long}
	anna := f.deploy("anna", version1, opts, 0)
	f.awaitLead(anna.replicas[0])
	ben := f.deploy("ben", version2, opts, 1) // all that it has is empty, and the idle anna knows better
	f.awaitLead(ben.replicas[0])
	f.call(ben.replicas[0], "add", "a")
	f.part(1).refusesCall(ben.replicas[0], "new")
	f.fails(ben.replicas[0].Upgrade(f.ctx), client.ErrOutdated, `instance "anna" lacks "new"`)
	f.ok(anna.Close())

	carl := f.deploy("carl", version2, opts, 0)
	f.awaitLead(carl.replicas[0])
	f.until("ben hears carl", func() bool {
		return slices.ContainsFunc(ben.Instances(), func(i client.Instance) bool { return i.Name == "carl" && len(i.Partitions) > 0 })
	})
	f.ok(ben.Upgrade(f.ctx))
	f.call(ben.replicas[0], "new", "b")
	f.call(carl.replicas[0], "new", "c")

	old := f.deploy("old", version1, opts, 2) // it wins an added partition, and must not serve it
	f.awaitOutdated(old.replicas[0], `"new"`)
	f.ok(errors.Join(ben.Close(), carl.Close()))
	dora := f.deploy("dora", version2, opts, 0, 1, 2, 3) // its replays meet the first names before the later ones
	for i, want := range []string{"cd", "abd", "d", "d"} {
		f.awaitLead(dora.replicas[i])
		f.call(dora.replicas[i], "new", "d")
		f.wantState(dora.replicas[i], dora.texts[i], want)
	}
}

// TestFirstNames fails if a new service enables a name that one of its instances lacks, or if an added partition gets names
// although the service's logs have none.
func TestFirstNames(t *testing.T) {
	t.Parallel()
	f, opts := newFixture(t), client.Options{Lease: long}
	announce := func(announcement string) {
		_, err := f.client().Publish(f.ctx, f.stream+"_instances", client.Event{Data: []byte(announcement)})
		f.ok(err)
	}
	anna := f.deploy("anna", version2, opts)
	announce(`{"instance":"old","run":"1","valid_ms":7000,"streams":["x"],"names":{"known":["add"]}}`)
	announce(`{"instance":"gone","run":"2","valid_ms":7000,"streams":[]}`)
	announce(`{"instance":"dead","run":"3","valid_ms":0,"streams":["x"]}`)
	first := f.part(0).add(anna, new(text).version(version2...))
	f.awaitLead(first)
	if !first.Enabled("add") || first.Enabled("new") {
		t.Errorf("add is enabled: %v, and new: %v", first.Enabled("add"), first.Enabled("new"))
	}

	f = newFixture(t)
	unnamed := f.join("unnamed", 1, long)
	f.awaitLead(unnamed.replicas[0])
	f.propose(unnamed.replicas[0], "a")
	f.ok(unnamed.Close())
	var existing, added text
	ps, err := f.client().ReplicatePartitions(f.ctx, f.stream, map[string]client.State{
		f.part(0).stream: existing.named(existing.state(), "add"), f.part(1).stream: added.named(added.state(), "add"),
	}, client.Options{Create: true, Lease: long})
	f.ok(err)
	f.awaitLead(ps.Replica(f.part(1).stream))
	f.part(1).wantLog()
	f.ok(ps.Upgrade(f.ctx))
	f.part(1).wantLog("\xff\x01add")
}

// TestIdlePartitionStaysUnnamed fails if the first version with names ends the rollback of a partition that has had no
// command, because it runs that one before any other.
func TestIdlePartitionStaysUnnamed(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	old := f.join("anna", 1, long)
	f.awaitLead(old.replicas[0])
	f.ok(old.Close())
	var idle text
	next := f.join("anna", 0, long)
	f.awaitLead(f.part(0).add(next, idle.named(idle.state(), "add")))
	f.part(0).wantLog()
	f.ok(next.Upgrade(f.ctx))
	f.part(0).wantLog("\xff\x01add")
}

// TestPartitionAddedFirst fails if a new version ends the rollback because it starts an added partition while no other runs.
func TestPartitionAddedFirst(t *testing.T) {
	t.Parallel()
	f, opts := newFixture(t), client.Options{Lease: long}
	old := f.deploy("anna", version1, opts, 0)
	f.awaitLead(old.replicas[0])
	f.call(old.replicas[0], "add", "a")
	f.ok(old.replicas[0].Snapshot(f.ctx))
	f.ok(old.Close())

	next := f.deploy("anna", version2, opts, 1)
	f.awaitLead(next.replicas[0])
	f.call(next.replicas[0], "add", "b")
	f.part(1).refusesCall(next.replicas[0], "new")
	f.ok(next.Close())

	old = f.deploy("anna", version1, opts, 0, 1)
	for i, want := range []string{"ac", "bc"} {
		f.awaitLead(old.replicas[i])
		f.call(old.replicas[i], "add", "c")
		f.wantState(old.replicas[i], old.texts[i], want)
	}
}

// TestServiceWithOtherStream fails if a new partition never serves or gets no names, because its service also has streams
// that are not logs of Replicate.
func TestServiceWithOtherStream(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.part(1).exec("CREATE STREAM %s (data jsonb) WITH (service = $$"+f.stream+"$$)", "SET walle_client.service = '*'",
		"CLAIM STREAM %s", "INSERT INTO %s VALUES ('{}')")
	f.part(2).exec("CREATE STREAM %s WITH (service = $$"+f.stream+"$$)", "SET walle_client.service = '*'",
		"CLAIM STREAM %s", "INSERT INTO %s (data) VALUES ('x')")
	r := f.deploy("anna", version1, client.Options{Lease: long}, 0).replicas[0]
	f.awaitLead(r)
	f.wantService(f.part(0).stream, f.stream)
	f.call(r, "add", "a")
}

// TestAnnouncedNames fails if a leader enables a name that its own program lacks, only because an announcement has it.
func TestAnnouncedNames(t *testing.T) {
	t.Parallel()
	f, opts := newFixture(t), client.Options{Lease: long}
	const stray = `{"instance":"stray","run":"1","valid_ms":7000,"streams":["x"],` +
		`"names":{"known":["add","new","two words"],"anywhere":["two words"],"upgrading":true}}`
	publisher := f.client()
	announceUntil := func(what string, condition func() bool) {
		f.until(what, func() bool {
			_, err := publisher.Publish(f.ctx, f.stream+"_instances", client.Event{Data: []byte(stray)})
			f.ok(err)
			return condition()
		})
	}
	anna := f.deploy("anna", version1, opts, 0)
	f.awaitLead(anna.replicas[0])
	f.ok(anna.Close())
	ben := f.deploy("ben", version2, opts, 0).replicas[0]
	f.awaitLead(ben)
	announceUntil("ben follows the request", func() bool { return ben.Enabled("new") || ben.Context().Err() != nil })
	f.part(0).wantLog("\xff\x01add", "\xff\x01add new")

	carl := f.deploy("carl", version2, opts, 1).replicas[0]
	announceUntil("carl stops", func() bool { return carl.Context().Err() != nil })
	f.fails(context.Cause(carl.Context()), client.ErrOutdated, "two words")
	f.part(1).wantLog()
}

// fleet is the running instances of a service under load, and the commands that they have acknowledged.
type fleet struct {
	*fixture
	mu           sync.Mutex
	members      map[string]*member
	acknowledged map[int][]string // by partition, in order
	unknown      map[string]bool
	newCommands  int
}

// load calls commands of both names, one after the other, on any instance that has the partition.
func (s *fleet) load(ctx context.Context, partition int) {
	for k, tick := 0, time.Tick(5*time.Millisecond); ctx.Err() == nil; <-tick {
		s.mu.Lock()
		m := s.members[[]string{"anna", "ben"}[rand.N(2)]]
		s.mu.Unlock()
		if m == nil || partition >= len(m.replicas) {
			continue
		}
		k++
		name := version2[k%2]
		command := fmt.Sprintf("%s:%d:%d ", name, partition, k)
		_, err := m.replicas[partition].Call(s.ctx, name, []byte(command))
		s.mu.Lock()
		switch {
		case err == nil:
			s.acknowledged[partition] = append(s.acknowledged[partition], command)
			s.newCommands += k % 2
		case errors.Is(err, client.ErrUnknown):
			s.unknown[command] = true
		case !errors.Is(err, client.ErrNotLeader) && !errors.Is(err, client.ErrNotEnabled):
			s.Error(err)
		}
		s.mu.Unlock()
	}
}

// replace kills an instance, and starts a version with that many partitions in its place.
func (s *fleet) replace(name string, version []string, partitions int) {
	s.Helper()
	if old := s.members[name]; old != nil {
		old.network.cut(true) // for good, so nothing is resigned or announced
	}
	m := s.deploy(name, version, client.Options{Lease: 2 * time.Second, SnapshotBytes: 3000}, []int{0, 1, 2, 3, 4}[:partitions]...)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.members[name] = m
}

// awaitProgress waits until each partition has acknowledged further commands.
func (s *fleet) awaitProgress(partitions ...int) {
	s.Helper()
	count := func(i int) int {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.acknowledged[i])
	}
	for _, i := range partitions {
		goal := count(i) + 30
		s.until(fmt.Sprint("partition ", i, " goes on"), func() bool { return count(i) >= goal })
	}
}

// wantAcknowledged fails unless an instance has exactly the acknowledged commands, in order, besides some of unknown outcome.
func (s *fleet) wantAcknowledged(m *member) {
	s.Helper()
	for i, r := range m.replicas {
		s.ok(r.Sync(s.ctx))
		got := slices.DeleteFunc(strings.SplitAfter(m.texts[i].String(), " "), func(c string) bool { return c == "" || s.unknown[c] })
		if !slices.Equal(got, s.acknowledged[i]) {
			s.Fatalf("partition %d has %q, want %q", i, got, s.acknowledged[i])
		}
	}
}

// TestDeployment_Slow deploys a version with a new command under load, while instances and a node are killed. It fails if
// the old version cannot return before Upgrade, if it runs afterwards, or if an acknowledged command is lost.
func TestDeployment_Slow(t *testing.T) {
	longtest.Slow(t)
	const idle, added, addedLater = 2, 3, 4
	s := &fleet{fixture: newFixture(t), members: map[string]*member{}, acknowledged: map[int][]string{}, unknown: map[string]bool{}}
	loading, stop := context.WithCancel(s.ctx)
	var loads sync.WaitGroup
	defer loads.Wait()
	defer stop()
	for _, i := range []int{0, 1, added, addedLater} {
		loads.Go(func() { s.load(loading, i) })
	}
	s.replace("anna", version1, 3)
	s.replace("ben", version1, 3)
	s.awaitProgress(0, 1)

	t.Log("version 2 comes, and adds a partition")
	s.replace("anna", version2, 4)
	s.awaitProgress(0, 1, added)
	s.fails(s.members["anna"].Upgrade(s.ctx), client.ErrOutdated, `"ben"`)
	s.replace("ben", version2, 4)
	s.awaitProgress(0, 1, added)

	t.Log("it is rolled back")
	s.replace("anna", version1, 4)
	s.replace("ben", version1, 4)
	s.awaitProgress(0, 1, added)
	s.until("version 1 leads all", func() bool { return s.members["anna"].leads()+s.members["ben"].leads() == 4 })
	s.mu.Lock()
	if s.newCommands > 0 {
		t.Errorf("%d new commands were acknowledged before Upgrade", s.newCommands)
	}
	s.mu.Unlock()

	t.Log("it comes again, and upgrades while a node is down")
	s.replace("anna", version2, 4)
	s.replace("ben", version2, 4)
	s.ok(cluster.Kill("n2"))
	restart := sync.OnceFunc(func() { s.ok(cluster.Restart("n2")) })
	defer restart()
	s.until("the killed instances no longer count", func() bool { return s.members["anna"].Upgrade(s.ctx) == nil })
	restart()
	s.awaitProgress(0, 1, added)
	s.replace("anna", version2, 5)
	s.awaitProgress(0, 1, added, addedLater)

	old := s.deploy("old", version1, client.Options{}, 0, 1, idle, added, addedLater)
	for i, r := range old.replicas {
		s.awaitOutdated(r, `"new"`)
		if strings.Contains(old.texts[i].String(), "new") {
			t.Errorf("the old version has applied or restored %q", old.texts[i])
		}
	}
	stop()
	loads.Wait()
	for _, i := range []int{0, 1, added, addedLater} {
		if !strings.Contains(strings.Join(s.acknowledged[i], ""), "new") {
			t.Errorf("partition %d has acknowledged no new command", i)
		}
	}
	s.wantAcknowledged(s.members["anna"])
	s.wantAcknowledged(s.members["ben"])
	s.wantAcknowledged(s.deploy("fresh", version2, client.Options{ReadOnly: true}, 0, 1, idle, added, addedLater))
}
