package client_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/walle-log/walle/client"
)

// TestPositions fails where a reader skips or repeats an entry, or accepts a position that is not in the stream.
func TestPositions(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	c := f.client()
	claim := f.campaign(c)
	empty, err := c.Tail(f.ctx, f.stream)
	f.ok(err)
	f.wantLog()
	one, two, three, four := f.append(claim, "1"), f.append(claim, "2"), f.append(claim, "3"), f.append(claim, "4")
	f.ok(claim.Trim(f.ctx, 3))
	f.until("all nodes have trimmed", func() bool { _, err := f.read(one); return err != nil })
	for _, c := range []struct {
		after client.Position
		want  []string
		err   error
	}{
		{client.Position{}, []string{"3", "4"}, nil},
		{two, []string{"3", "4"}, nil},
		{three, []string{"4"}, nil},
		{client.Position{Entry: 3}, []string{"4"}, nil},
		{four, nil, nil},
		{empty, nil, client.ErrTrimmed},
		{one, nil, client.ErrTrimmed},
		{client.Position{Stream: four.Stream + 1, Entry: 3, Term: four.Term}, nil, client.ErrDiverged},
		// A recovery has issued these ids again, or has not reached them yet.
		{client.Position{Stream: four.Stream, Entry: 4, Term: four.Term + 1}, nil, client.ErrDiverged},
		{client.Position{Stream: four.Stream, Entry: 2, Term: four.Term + 1}, nil, client.ErrDiverged},
		{client.Position{Stream: four.Stream, Entry: 5, Term: four.Term}, nil, client.ErrDiverged},
	} {
		got, err := f.read(c.after)
		if c.err != nil {
			f.fails(err, c.err, "")
		} else if err != nil {
			t.Errorf("after %v: %v", c.after, err)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("after %v: %q, want %q", c.after, got, c.want)
		}
	}
	_, err = f.read(client.Position{Entry: -1})
	f.fails(err, nil, "negative")

	f.ok(claim.Trim(f.ctx, 5))
	f.wantLog()
	if tail, err := c.Tail(f.ctx, f.stream); err != nil || tail.Entry != 4 {
		t.Fatalf("the tail of a stream without entries is %v, %v", tail, err)
	}
}

// TestChangesUnderFollower fails where a follower goes on in silence after its stream has changed.
func TestChangesUnderFollower(t *testing.T) {
	const refill = "INSERT INTO %s (data) VALUES ('2'), ('3'), ('4')"
	for name, c := range map[string]struct {
		offline    bool
		statements []string
		want       error
	}{
		"dropped":   {false, []string{"DROP STREAM %s"}, client.ErrDiverged},
		"recreated": {true, []string{"DROP STREAM %s", "CREATE STREAM %s", "CLAIM STREAM %s", refill}, client.ErrDiverged},
		"trimmed":   {true, []string{"CLAIM STREAM %s", refill, "TRIM STREAM %s TO 4"}, client.ErrTrimmed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.exec("CLAIM STREAM %s", "INSERT INTO %s (data) VALUES ('1')")
			follower, network := f.faultyClient()
			next := pull(f, follower.Follow(f.ctx, f.stream, client.Position{}))
			_, err := next()
			f.ok(err)
			if c.offline {
				network.cut(true)
			}
			f.exec(c.statements...)
			if c.offline {
				network.cut(false)
			}
			_, err = next()
			f.fails(err, c.want, "")
		})
	}
}

// TestRows fails where a row changes on its way, a refused one harms the claim, or bytes are taken for a row.
func TestRows(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec("DROP STREAM %s", `CREATE STREAM %s (data text NOT NULL, "Doc" jsonb, n int DEFAULT 7)`)
	c, network := f.faultyClient()
	claim := f.campaign(c)
	_, err := claim.Append(f.ctx, []byte("bytes"))
	f.fails(err, nil, "use AppendRow")
	_, err = c.Replicate(f.ctx, f.stream, new(text).state(), client.Options{})
	f.fails(err, nil, "needs a stream of bytes")
	_, err = claim.AppendRow(f.ctx, 1, 2, 3, 4)
	f.fails(err, nil, "more values than columns")

	var appenders sync.WaitGroup
	for range 4 { // refused rows among accepted ones
		appenders.Go(func() {
			if _, err := claim.AppendRow(f.ctx, nil); err == nil || !strings.Contains(err.Error(), "23502") {
				t.Errorf("a null was answered with %v", err)
			}
			if _, err := claim.AppendRow(f.ctx, "", map[string]int{"a": 1}); err != nil {
				t.Error(err)
			}
		})
	}
	appenders.Wait()
	f.exec("ALTER STREAM %s RENAME COLUMN data TO label")
	_, err = claim.AppendRow(f.ctx, `\x'`)
	f.ok(err)
	f.exec("ALTER STREAM %s ADD COLUMN added bool")
	network.cut(false)
	_, err = claim.AppendRow(f.ctx, "last", nil, 8, true)
	f.ok(err)

	var got []string
	for e, err := range c.Read(f.ctx, f.stream, client.Position{Entry: 3}) {
		var label string
		var doc map[string]int
		var n int
		f.ok(cmp.Or(err, e.Scan(&label, &doc, &n)))
		f.fails(e.Scan(nil, nil, nil, nil, nil), nil, "5 destinations")
		got = append(got, fmt.Sprintf("%s %v %d", label, doc, n))
	}
	if want := []string{" map[a:1] 7", `\x' map[] 7`, "last map[] 8"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestObserve fails where an observer misses a leader's arrival or departure, or outlives its context.
func TestObserve(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	ctx, cancel := context.WithCancel(f.ctx)
	next := pull(f, f.client().Observe(ctx, f.stream))
	await := func(name string) {
		t.Helper()
		for l, err := next(); err != nil || l.Name != name; l, err = next() {
			f.ok(err)
		}
	}
	await("")
	claim := f.campaign(f.client())
	await("anna")
	f.ok(claim.Resign(f.ctx))
	await("")
	cancel()
	_, err := next()
	f.fails(err, context.Canceled, "")
	_, err = pull(f, f.client().Observe(f.ctx, "missing"))()
	f.fails(err, nil, "42P01")
}
