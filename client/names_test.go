package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/walle-log/walle/client"
)

// named gives a state commands with these names, each of which adds its data to the text.
func (s *text) named(state client.State, names ...string) client.State {
	state.Commands = map[string]func(client.Command) (any, error){}
	for _, name := range names {
		state.Commands[name] = func(c client.Command) (any, error) { return s.add(c.Position, c.Data), nil }
	}
	return state
}

// version is the state of a program that has only named commands.
func (s *text) version(names ...string) client.State {
	state := s.named(s.state(), names...)
	state.Apply = nil
	return state
}

func (f *fixture) follow(state client.State) (*client.Replica, error) {
	return f.client().Replicate(f.ctx, f.stream, state, client.Options{Lease: long})
}

func (f *fixture) call(r *client.Replica, name string, data ...string) {
	f.Helper()
	for _, each := range data {
		_, err := r.Call(f.ctx, name, []byte(each))
		f.ok(err)
	}
}

func (f *fixture) refusesCall(r *client.Replica, name string) {
	f.Helper()
	before, err := f.client().Tail(f.ctx, f.stream)
	f.ok(err)
	_, err = r.Call(f.ctx, name, nil)
	f.fails(err, client.ErrNotEnabled, "Upgrade")
	if after, err := f.client().Tail(f.ctx, f.stream); err != nil || after != before {
		f.Fatalf("a refused call has moved the tail from %v to %v: %v", before, after, err)
	}
}

func (f *fixture) awaitOutdated(r *client.Replica, name string) {
	f.Helper()
	f.until("the replica stops", func() bool { return r.Context().Err() != nil })
	f.fails(context.Cause(r.Context()), client.ErrOutdated, name)
}

// TestUpgrade fails if a new command gets into the log before Upgrade, if an old version cannot return before that, or if
// it applies, restores or leads afterwards.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var anna, ben, back, late, carl text
	a := f.run(anna.version("add"), client.Options{})
	f.call(a, "add", "a")
	f.refusesCall(a, "typo")
	_, err := a.Propose(f.ctx, nil)
	f.fails(err, nil, "use Call")
	b, err := f.follow(ben.version("add", "new"))
	f.ok(err)
	f.fails(b.Upgrade(f.ctx), client.ErrNotLeader, "")
	f.ok(a.Close())
	f.awaitLead(b)
	f.refusesCall(b, "new")
	large := strings.Repeat("0123456789", 60_000)
	f.call(b, "add", large)
	f.ok(b.Snapshot(f.ctx))

	rolledBack, err := f.follow(back.version("add"))
	f.ok(err)
	f.wantState(rolledBack, &back, "a"+large)
	f.ok(b.Upgrade(f.ctx))
	f.ok(b.Upgrade(f.ctx))
	f.call(b, "new", "n")
	f.awaitOutdated(rolledBack, `"new"`)
	if back.String() != "a"+large || rolledBack.Leader() != (client.Leader{}) {
		t.Errorf("the old version has %d bytes, and names the leader %v", len(back.String()), rolledBack.Leader())
	}
	for range 2 { // the names are after the last snapshot, and then only in its mark
		_, err = f.follow(late.version("add"))
		f.fails(err, client.ErrOutdated, `"new"`)
		f.ok(b.Snapshot(f.ctx))
	}
	if late.restores > 0 {
		t.Error("the old version has restored a snapshot")
	}
	f.ok(b.Close())
	c := f.run(carl.version("add", "new"), client.Options{})
	f.call(c, "new", "c")
	f.wantState(c, &carl, "a"+large+"nc")
}

// TestUpgradeOfUnnamedLog fails if a log from before the names gets a new kind of entry before Upgrade, even an empty one.
func TestUpgradeOfUnnamedLog(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var anna, ben text
	a := f.lead(&anna, client.Options{})
	state := ben.named(ben.state(), "add")
	state.Commands["format.2"] = nil
	b, err := f.follow(state)
	f.ok(err)
	f.awaitStandbys(1)
	f.ok(a.Resign(f.ctx))
	f.awaitLead(b)
	f.refusesCall(b, "add")
	f.propose(b, "a", "b")
	f.ok(b.Snapshot(f.ctx))
	f.wantState(a, &anna, "ab")
	entries, _ := f.read(anna.at)
	if b.Enabled("format.2") || strings.Contains("\n"+strings.Join(entries, "\n"), "\n\xff") {
		t.Fatalf("the log has names: %q", entries)
	}

	f.ok(b.Upgrade(f.ctx))
	f.awaitOutdated(a, `"add", "format.2"`)
	f.call(b, "add", "c")
	f.propose(b, "d")
	f.wantState(b, &ben, "abcd")
	_, err = b.Call(f.ctx, "format.2", nil)
	f.fails(err, nil, "no function")
	if !b.Enabled("format.2") {
		t.Error("a name without a function is not enabled")
	}
	var careless text
	state = careless.version("add", "format.2")
	_, err = f.follow(state)
	f.fails(err, nil, "keep Apply")
}

// TestNamesBehindState fails if a state that has survived a restart does not know the names that lie before its position.
func TestNamesBehindState(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var anna text
	a := f.run(anna.version("add", "new"), client.Options{})
	for _, want := range []string{"a", "aa"} { // without a mark, and then with one
		f.call(a, "add", "a")
		f.ok(a.Close())
		_, err := f.follow(anna.version("add"))
		f.fails(err, client.ErrOutdated, `"new"`)
		_, err = f.follow(anna.state())
		f.fails(err, client.ErrOutdated, `"add", "new"`)
		old, _ := f.instance("old", client.Options{})
		f.awaitOutdated(f.add(old, anna.version("add")), `"new"`)

		a = f.run(anna.version("add", "new"), client.Options{})
		f.wantState(a, &anna, want)
		f.ok(a.Snapshot(f.ctx)) // it has to repeat names that this process has never read
	}
	_, err := f.follow(new(text).version("add"))
	f.fails(err, client.ErrOutdated, `"new"`)

	f.call(a, "add", "counted")
	bytes, err := a.CommandsAfter(f.ctx, anna.at.Entry-1)
	if err != nil || bytes != int64(len("\xff\x02add\x00\xf8counted")+128) {
		t.Errorf("a named command counts as %d bytes: %v", bytes, err)
	}
}

// TestNamesBehindFetch fails if an instance serves a fetched state that lies beyond names which it lacks, or within a command.
func TestNamesBehindFetch(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var anna, ben, old text
	a := f.run(anna.named(anna.checkpointed(), "add"), client.Options{})
	f.call(a, "add", "a", "b")
	f.ok(a.Snapshot(f.ctx))
	f.ok(a.Close())
	b := f.run(ben.named(ben.checkpointed(), "add", "new"), client.Options{})

	state := old.named(old.checkpointed(), "add")
	state.Fetch = func(ctx context.Context, _ client.Position, _ []byte) (client.Position, error) {
		err := b.Upgrade(ctx)
		if err == nil {
			_, err = b.Call(ctx, "add", make([]byte, 300_000))
		}
		return ben.at, err
	}
	_, err := f.follow(state)
	f.fails(err, client.ErrOutdated, `"new"`)

	state = old.named(state, "add", "new")
	state.Fetch = func(context.Context, client.Position, []byte) (client.Position, error) {
		return client.Position{Stream: ben.at.Stream, Entry: ben.at.Entry - 1, Term: ben.at.Term}, nil
	}
	_, err = f.follow(state)
	f.fails(err, client.ErrDiverged, "within a command")
}

// TestUpgradeDuringSnapshot fails if a mark hides names that were enabled while its snapshot was being written.
func TestUpgradeDuringSnapshot(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var anna text
	a := f.run(anna.version("add"), client.Options{})
	f.call(a, "add", "a")
	f.ok(a.Close())
	state := anna.version("add", "new")
	state.Snapshot = func() (func(io.Writer) error, error) {
		return func(io.Writer) error {
			err := a.Upgrade(f.ctx)
			if err == nil {
				_, err = a.Call(f.ctx, "add", nil)
			}
			return err
		}, nil
	}
	a = f.run(state, client.Options{})
	f.ok(a.Snapshot(f.ctx))
	_, err := f.follow(anna.version("add"))
	f.fails(err, client.ErrOutdated, `"new"`)
}

// TestImportAfterNames fails if a service that has only started keeps an import out, or if the import loses its names.
func TestImportAfterNames(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var anna text
	f.ok(f.run(anna.version("add"), client.Options{}).Close())
	_, err := f.client().Import(f.ctx, f.stream, writing("old", nil), client.Options{})
	f.ok(err)
	a := f.run(anna.version("add"), client.Options{})
	f.call(a, "add", "a")
	f.wantState(a, &anna, "olda")

	f = newFixture(t)
	f.call(f.run(new(text).version("add"), client.Options{}), "add", "a")
	_, err = f.client().Import(f.ctx, f.stream, writing("old", nil), client.Options{})
	f.fails(err, client.ErrNotEmpty, "")
}

// TestInvalidNames fails if a state is accepted whose names the log cannot hold, or that differ from those of its service.
func TestInvalidNames(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, name := range []string{"", "two words", "a\x00", "größe", strings.Repeat("x", 65)} {
		_, err := f.follow(new(text).version(name))
		f.fails(err, nil, "a name has 1 to 64")
	}
	var many []string
	for i := range 65 {
		many = append(many, fmt.Sprintf("%063d", i))
	}
	_, err := f.follow(new(text).version(many...))
	f.fails(err, nil, "the limit is 4096")
	f.call(f.run(new(text).version(many[1:]...), client.Options{}), many[1], "a")

	anna, _ := f.instance("anna", client.Options{})
	f.part(0).add(anna, new(text).version("add"))
	_, err = anna.Add(f.part(1).stream, new(text).version("add", "other"))
	f.fails(err, nil, "the same names")
}

// TestCommandTime fails if the leader gives a command another time than its entry has, also in a group or after a move.
func TestCommandTime(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	state := client.State{Commands: map[string]func(client.Command) (any, error){
		"when": func(c client.Command) (any, error) { return c, nil },
	}}
	c, network := f.faultyClient()
	r, err := c.Replicate(f.ctx, f.stream, state, client.Options{Lease: long})
	f.ok(err)
	f.awaitLead(r)
	var mu sync.Mutex
	times := map[client.Position]time.Time{}
	call := func() {
		result, err := r.Call(f.ctx, "when", nil)
		if command, _ := result.(client.Command); err != nil || command.Name != "when" {
			t.Errorf("the result is %v, %v", result, err)
		} else {
			mu.Lock()
			defer mu.Unlock()
			times[command.Position] = command.Time
		}
	}
	var calls sync.WaitGroup
	for range 200 {
		calls.Go(call)
	}
	calls.Wait()
	network.deafen()
	calls.Go(call)
	other := f.client()
	f.until("the command is in the log", func() bool { at, _ := other.Tail(f.ctx, f.stream); return at.Entry == 202 })
	network.cut(false)
	calls.Wait()
	for e, err := range other.Read(f.ctx, f.stream, client.Position{}) {
		f.ok(err)
		if e.Entry > 1 && times[e.Position] != e.Time.UTC() {
			t.Errorf("entry %d is from %v, but its command from %v", e.Entry, e.Time, times[e.Position])
		}
	}
}

// TestStatusAsJSON fails if a status page does not show why a partition has stopped.
func TestStatusAsJSON(t *testing.T) {
	data, err := json.Marshal([]client.PartitionStatus{
		{Stream: "a", Err: errors.New("it broke"), Checkpoint: client.CheckpointStatus{Err: errors.New("no store")}}, {Stream: "b"},
	})
	var got []struct {
		Stream     string
		Err        any
		Checkpoint struct{ Err any }
	}
	if err := errors.Join(err, json.Unmarshal(data, &got)); err != nil || fmt.Sprint(got) != "[{a it broke {no store}} {b <nil> {<nil>}}]" {
		t.Errorf("%s: %v", data, err)
	}
}

// TestLeadershipIsLogged fails if the log does not tell when and why a program's claims have begun and ended.
func TestLeadershipIsLogged(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var log strings.Builder // the handler has a lock
	c := f.client()
	c.Logger = slog.New(slog.NewJSONHandler(&log, nil))
	first := f.campaign(c)
	f.ok(first.Resign(f.ctx))
	second, err := c.Campaign(f.ctx, f.stream, client.Options{Lease: brief})
	f.ok(err)
	f.exec("CLAIM STREAM %s FORCE")
	<-second.Context().Done()
	c.Close()
	var got []string
	for line := range strings.Lines(log.String()) {
		var r struct {
			Level, Msg, Stream, Reason string
			Term                       int64
		}
		f.ok(json.Unmarshal([]byte(line), &r))
		if what, ok := strings.CutPrefix(r.Msg, "walle: this program "); ok && r.Stream == f.stream {
			got = append(got, fmt.Sprint(r.Level, " ", what, " ", r.Term, r.Reason != ""))
		}
	}
	want := []string{
		fmt.Sprint("INFO leads ", first.Term(), false), fmt.Sprint("INFO has resigned ", first.Term(), false),
		fmt.Sprint("INFO leads ", second.Term(), false), fmt.Sprint("WARN no longer leads ", second.Term(), true),
	}
	if !slices.Equal(got, want) {
		t.Errorf("the log has %q, want %q", got, want)
	}
}
