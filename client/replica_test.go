package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/tools/longtest"
)

// text is a state that concatenates its commands, so any that is lost, repeated or reordered shows.
type text struct {
	mu       sync.Mutex
	data     []byte
	at       client.Position
	restores int
}

func (s *text) state() client.State {
	return client.State{
		Applied: s.at,
		Apply: func(at client.Position, command []byte) (any, error) {
			if string(command) == "poison" {
				return nil, errors.New("cannot digest it")
			}
			return s.add(at, command), nil
		},
		Snapshot: func() (func(io.Writer) error, error) {
			data := s.String()
			return func(w io.Writer) error { _, err := io.WriteString(w, data); return err }, nil
		},
		Restore: func(at client.Position, r io.Reader) error {
			data, err := io.ReadAll(r)
			if err == nil {
				s.mu.Lock()
				defer s.mu.Unlock()
				s.data, s.at, s.restores = data, at, s.restores+1
			}
			return err
		},
	}
}

func (s *text) add(at client.Position, command []byte) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.data, s.at = append(s.data, command...), at
	return len(s.data)
}

func (s *text) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return string(s.data)
}

func (f *fixture) replicate(s *text, opts client.Options) *client.Replica {
	f.Helper()
	opts.Lease = long
	r, err := f.client().Replicate(f.ctx, f.stream, s.state(), opts)
	f.ok(err)
	return r
}

func (f *fixture) lead(s *text, opts client.Options) *client.Replica {
	f.Helper()
	r := f.replicate(s, opts)
	_, err := r.Lead(f.ctx)
	f.ok(err)
	return r
}

func (f *fixture) propose(r *client.Replica, commands ...string) {
	f.Helper()
	for _, command := range commands {
		_, err := r.Propose(f.ctx, []byte(command))
		f.ok(err)
	}
}

func (f *fixture) wantState(r *client.Replica, s *text, want string) {
	f.Helper()
	f.ok(r.Sync(f.ctx))
	if s.String() != want {
		f.Fatalf("the state is %.80q of %d bytes, want %.80q of %d", s, len(s.String()), want, len(want))
	}
}

// TestReplicate fails where instances differ after concurrent commands, automatic snapshots and a hand-over.
func TestReplicate(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var anna, ben, carl text
	a := f.lead(&anna, client.Options{Name: "anna", SnapshotBytes: 2000})
	b := f.replicate(&ben, client.Options{Name: "ben"})
	f.ok(a.Confirm(f.ctx))
	f.fails(b.Confirm(f.ctx), client.ErrNotLeader, "")
	_, err := b.Propose(f.ctx, []byte("x"))
	f.fails(err, client.ErrNotLeader, "")
	f.until("ben knows the leader", func() bool { return b.Leader().Name == "anna" })

	f.until("the log is trimmed", func() bool {
		var proposers sync.WaitGroup
		for i := range 20 {
			proposers.Go(func() {
				command := fmt.Sprintf("<%d>", i)
				end, err := a.Propose(f.ctx, []byte(command))
				if err != nil || !strings.HasSuffix(anna.String()[:end.(int)], command) {
					t.Errorf("the result of %s is %v, %v", command, end, err)
				}
			})
		}
		proposers.Wait()
		first, err := pull(f, f.client().Read(f.ctx, f.stream, client.Position{}))()
		return err == nil && first.Entry > 1
	})
	f.ok(a.Close())
	f.fails(a.Confirm(f.ctx), client.ErrNotLeader, "closed")
	_, err = b.Lead(f.ctx)
	f.ok(err)
	f.propose(b, "", "by ben")
	f.wantState(b, &ben, anna.String()+"by ben")
	f.wantState(f.replicate(&carl, client.Options{ReadOnly: true}), &carl, ben.String())
	if carl.restores == 0 {
		t.Error("no snapshot was restored")
	}
}

// TestLargeCommandsAndSnapshots fails where something that takes several entries does not arrive whole.
func TestLargeCommandsAndSnapshots(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var anna, ben, carl text
	a := f.lead(&anna, client.Options{SnapshotBytes: -1})
	large := strings.Repeat("0123456789abcdefg", longtest.Or(40_000, 1<<20))
	f.propose(a, "a", large)
	f.ok(f.replicate(&ben, client.Options{ReadOnly: true}).Close())
	f.ok(a.Snapshot(f.ctx))
	f.propose(a, "z")
	f.wantState(f.replicate(&carl, client.Options{ReadOnly: true}), &carl, "a"+large+"z")
	f.wantState(f.replicate(&ben, client.Options{ReadOnly: true}), &ben, "a"+large+"z")
	if ben.restores != 0 || carl.restores != 1 {
		t.Errorf("%d and %d restores", ben.restores, carl.restores)
	}
}

// TestDurableState fails where a state that survives a restart gets a command twice, misses trimmed ones, never takes
// a snapshot because it is restarted, or continues in another stream.
func TestDurableState(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var anna, ben text
	a := f.lead(&anna, client.Options{})
	f.propose(a, "a")
	f.ok(f.replicate(&ben, client.Options{ReadOnly: true}).Close())
	f.propose(a, "b", "c")
	f.ok(a.Snapshot(f.ctx))
	f.propose(a, "d")
	f.ok(a.Close())
	b := f.replicate(&ben, client.Options{ReadOnly: true})
	f.wantState(b, &ben, "abcd")

	a = f.lead(&anna, client.Options{SnapshotBytes: 100})
	f.until("the restarted leader takes a snapshot", func() bool {
		entries, _ := f.read(client.Position{})
		return strings.Count(strings.Join(entries, "\n"), "\n\xfd") >= 2
	})
	f.wantState(a, &anna, "abcd")
	f.ok(a.Close())

	f.exec("DROP STREAM %s", "CREATE STREAM %s")
	<-b.Context().Done()
	f.fails(b.Close(), client.ErrDiverged, "")
	_, err := f.client().Replicate(f.ctx, f.stream, anna.state(), client.Options{})
	f.fails(err, client.ErrDiverged, "recreated")
}

// TestUpdate fails where a change that the leader has made itself is applied twice, or survives a rebuild.
func TestUpdate(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var anna, ben text
	a, b := f.lead(&anna, client.Options{}), f.replicate(&ben, client.Options{ReadOnly: true})
	f.propose(a, "a")
	f.ok(a.Update(f.ctx, func(commit func([]byte) (client.Position, error)) error {
		at, err := commit([]byte("b"))
		anna.add(at, []byte("b"))
		return err
	}))
	f.wantState(a, &anna, "ab")
	for _, snapshot := range []bool{false, true} {
		if snapshot {
			f.ok(a.Snapshot(f.ctx))
		}
		f.fails(a.Update(f.ctx, func(func([]byte) (client.Position, error)) error {
			anna.add(client.Position{}, []byte("dirt"))
			return fmt.Errorf("cannot undo: %w", client.ErrRebuild)
		}), client.ErrRebuild, "")
		_, err := a.Lead(f.ctx)
		f.ok(err)
		f.wantState(a, &anna, "ab")
	}
	f.wantState(b, &ben, "ab")
	f.fails(b.Update(f.ctx, nil), client.ErrNotLeader, "")
}

// TestSyncDuringRebuild fails where Sync takes a state that is being emptied to be up to date.
func TestSyncDuringRebuild(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var anna text
	state, emptied := anna.state(), make(chan struct{})
	paused, resume := context.WithCancel(f.ctx)
	defer resume()
	state.Restore = func(at client.Position, r io.Reader) error {
		err := anna.state().Restore(at, r)
		close(emptied)
		<-paused.Done()
		return err
	}
	a, err := f.client().Replicate(f.ctx, f.stream, state, client.Options{Lease: long})
	f.ok(err)
	_, err = a.Lead(f.ctx)
	f.ok(err)
	f.propose(a, "a")
	err = a.Update(f.ctx, func(func([]byte) (client.Position, error)) error { return client.ErrRebuild })
	f.fails(err, client.ErrRebuild, "")
	<-emptied
	ended, cancel := context.WithCancel(f.ctx)
	cancel()
	f.fails(a.AwaitEntry(ended, 1), context.Canceled, "")
	resume()
	f.wantState(a, &anna, "a")
}

// TestDeposedReplica fails where a command with an unknown outcome is not applied once on the instance that proposed it.
func TestDeposedReplica(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var anna, ben text
	c, network := f.faultyClient()
	a, err := c.Replicate(f.ctx, f.stream, anna.state(), client.Options{Lease: time.Second})
	f.ok(err)
	leading, err := a.Lead(f.ctx)
	f.ok(err)
	network.deafen()
	_, proposed := a.Propose(f.ctx, []byte("a"))
	<-leading.Done()
	b := f.lead(&ben, client.Options{})
	f.fails(a.Confirm(f.ctx), client.ErrNotLeader, "")
	if ben.String() == "a" {
		f.fails(proposed, client.ErrUnknown, "")
	}
	f.propose(b, "b")
	network.cut(false)
	f.wantState(a, &anna, ben.String())
}

// TestStoredFormat fails where a log of an earlier release is read differently, or a bad one is read at all.
func TestStoredFormat(t *testing.T) {
	const (
		id     = "\x00\x00\x00\x00\x00\x00\x00\x07"
		one    = "\x00\x00\x00\x00\x00\x00\x00\x01"
		two    = "\x00\x00\x00\x00\x00\x00\x00\x02"
		anyone = "\x00\x00\x00\x00\x00\x00\x00\x00"
		hash   = "\xfb\x8e\x20\xfc\x2e\x4c\x3f\x24\x8c\x60\xc3\x9b\xd6\x52\xf3\xc1" + // of "ab"
			"\x34\x72\x98\xbb\x97\x7b\x8b\x4d\x59\x03\xb8\x50\x55\x62\x06\x03"
		a, b      = "\xfc" + id + "a", "\xfc" + id + "b" // parts
		end       = "\xfd" + id + two + anyone + two + two + hash
		reference = "\xfc" + anyone + id + two + anyone + two + anyone + "AB"
	)
	for name, c := range map[string]struct {
		entries []string
		first   int64
		want    string // the state, or the text of err
		err     error
	}{
		"parts":            {[]string{"\xf8a", "\xf9b", "\xfac", "\xfbd"}, 1, "abcd", nil},
		"abandoned parts":  {[]string{"\xf9x", "\xfax", "\xf8a", "\xf9x", "\xf9b", "\xfbc", "\xf9x"}, 1, "abc", nil},
		"snapshot":         {[]string{"\xf8a", "\xf8b", "\xfc" + one + "x", a, "\xf8c", b, end}, 2, "abc", nil},
		"checkpoint":       {[]string{"\xf8a", "\xf8b", "\xf8c", reference}, 2, "ABc", nil},
		"untrimmed import": {[]string{"\xff", "\xfc" + anyone, reference, "\xf8c"}, 1, "ABc", nil},
		"named":            {[]string{"\xff\x01add", "\xff\x02add\x00\xf8a", "\xf8b", "\xff\x02add\x00\xf9c", "\xfbd"}, 1, "abcd", nil},
		"named snapshot":   {[]string{"\xff\x01add", "\xf8x", a, b, "\xff\x03add\x00" + end}, 2, "ab", nil},
		"named checkpoint": {[]string{"\xff\x01add", "\xf8x", "\xff\x03add\x00" + reference}, 2, "AB", nil},
		"unknown name":     {[]string{"\xf8a", "\xff\x01add new"}, 1, `"new"`, client.ErrOutdated},
		"unknown command":  {[]string{"\xff\x02new\x00\xf8a"}, 1, `"new"`, client.ErrOutdated},
		"unknown form":     {[]string{"\xff\x04"}, 1, "entry 1", client.ErrCorrupt},
		"short reference":  {[]string{"\xf8a", reference[:20]}, 1, "too short", client.ErrCorrupt},
		"wrong hash":       {[]string{"\xf8a", "\xf8b", b, a, end}, 2, "its hash", client.ErrCorrupt},
		"missing part":     {[]string{"\xf8a", "\xf8b", a, end}, 2, "its hash", client.ErrCorrupt},
		"short mark":       {[]string{"\xf8a", "\xfd"}, 1, "too short", client.ErrCorrupt},
		"foreign entry":    {[]string{"\xf8a", "hello"}, 1, "entry 2", client.ErrCorrupt},
		"stray part":       {[]string{"\xf8a", "\xfbb"}, 1, "has not begun", client.ErrCorrupt},
		"no snapshot":      {[]string{"\xf8a", "\xf8b"}, 2, "no snapshot", client.ErrTrimmed},
		"trimmed snapshot": {[]string{"\xf8a", "\xf8b", a, b, end}, 4, "no snapshot", client.ErrTrimmed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			var s text
			walle := f.client()
			claim := f.campaign(walle)
			f.append(claim, c.entries...)
			f.ok(claim.Trim(f.ctx, c.first))
			_, err := walle.Replicate(f.ctx, f.stream, s.named(s.checkpointed(), "add"), client.Options{ReadOnly: true})
			if c.err != nil {
				f.fails(err, c.err, c.want)
			} else {
				f.ok(err)
				if s.String() != c.want {
					t.Errorf("the state is %q, want %q", &s, c.want)
				}
			}
		})
	}
}

// TestFailingState fails where a replica goes on, or keeps the claim, after its state has failed.
func TestFailingState(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	_, err := f.client().Replicate(f.ctx, f.stream, client.State{}, client.Options{})
	f.fails(err, nil, "Apply is nil")
	r := f.lead(new(text), client.Options{})
	_, err = r.Propose(f.ctx, []byte("poison"))
	f.fails(err, client.ErrUnknown, "cannot digest it")
	f.fails(context.Cause(r.Context()), nil, "apply entry 1")
	f.campaign(f.client())
	f.fails(r.Close(), nil, "cannot digest it")
}

// TestReplicateRefusesRetention fails if a program starts on a stream whose retention may delete its state.
func TestReplicateRefusesRetention(t *testing.T) {
	f := newFixture(t)
	const reset = "RESET (retention, retention_bytes)"
	for _, limit := range []string{"retention = '7d'", "retention_bytes = '1GB'"} {
		f.exec("ALTER STREAM %s SET (" + limit + ") FORCE")
		_, err := f.client().Replicate(f.ctx, f.stream, new(text).state(), client.Options{})
		f.fails(err, nil, reset)

		all, err := f.client().ReplicatePartitions(f.ctx, f.stream, nil, client.Options{Create: true})
		f.ok(err)
		r, err := all.Add(f.stream, new(text).state())
		f.ok(err)
		<-r.Context().Done()
		f.fails(context.Cause(r.Context()), nil, reset)

		f.exec("ALTER STREAM %s " + reset)
		r, err = f.client().Replicate(f.ctx, f.stream, new(text).state(), client.Options{})
		f.ok(err)
		f.ok(r.Close())
	}
}

// TestRevokedReplica fails if a replica whose role has lost all rights is told to discard its state.
func TestRevokedReplica(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	role := fmt.Sprint("role", streams.Add(1))
	f.exec("CREATE ROLE "+role, "GRANT SELECT ON %s TO "+role)
	leader := f.lead(new(text), client.Options{})
	f.propose(leader, "a")
	config, err := pgx.ParseConfig(cluster.URL())
	f.ok(err)
	config.RuntimeParams["options"] = "-crole=" + role
	c := client.NewFromConfig(config)
	defer c.Close()
	stored, opts := new(text).state(), client.Options{ReadOnly: true}
	stored.Applied, err = c.Tail(f.ctx, f.stream)
	f.ok(err)
	solo, err := c.Replicate(f.ctx, f.stream, stored, opts)
	f.ok(err)
	ps, err := c.ReplicatePartitions(f.ctx, f.stream, map[string]client.State{f.stream: stored}, opts)
	f.ok(err)
	f.ok(ps.Replica(f.stream).Sync(f.ctx))

	f.exec("REVOKE ALL ON %s FROM " + role)
	for _, r := range []*client.Replica{solo, ps.Replica(f.stream)} {
		f.until("the replica stops", func() bool { return r.Context().Err() != nil })
		f.fails(context.Cause(r.Context()), nil, "42501")
	}
	_, err = c.Replicate(f.ctx, f.stream, stored, opts)
	f.fails(err, nil, "42501")

	f.ok(leader.Close())
	f.exec("DROP STREAM %s")
	_, err = c.Replicate(f.ctx, f.stream, stored, opts)
	f.fails(err, client.ErrDiverged, "dropped or renamed")
}
