package client_test

import (
	"fmt"
	"iter"
	"strings"
	"sync"
	"testing"

	"github.com/walle-log/walle/client"
)

func (f *fixture) wantNext(next func() (client.Entry, error), id int64) client.Entry {
	f.Helper()
	e, err := next()
	if err != nil || e.Entry != id {
		f.Fatalf("entry %d, error %v; want entry %d", e.Entry, err, id)
	}
	return e
}

// TestManyFollowers fails where followers need a connection each, or skip or repeat an entry between pages and the feed.
func TestManyFollowers(t *testing.T) {
	t.Parallel()
	const keys, versions = 40, 50
	f := newShared(t)
	c, network := f.faultyClient()
	network.limit = 6
	var followers sync.WaitGroup
	for key := range versions {
		f.exec(fmt.Sprintf("INSERT INTO %%s SELECT n::text, 'pen' FROM generate_series(1, %d) n", keys))
		if key == versions/2 {
			network.cut(true)
			network.cut(false)
		}
		followers.Go(func() {
			want, step, entries := int64(key), int64(keys), c.FollowKey(f.ctx, f.stream, fmt.Sprint(key), client.Position{})
			if key == 0 || key > keys {
				want, step, entries = 1, 1, c.Follow(f.ctx, f.stream, client.Position{})
			}
			for e, err := range entries {
				if err != nil || e.Entry != want || e.Version != (want-1)/keys+1 {
					t.Errorf("follower %d: entry %d, version %d, error %v; want entry %d", key, e.Entry, e.Version, err, want)
					return
				}
				want += step
				if want > keys*versions {
					return
				}
			}
		})
	}
	followers.Wait()
}

// TestSlowFollower fails where a follower that does not read holds up another, or misses what the feed has dropped.
func TestSlowFollower(t *testing.T) {
	t.Parallel()
	f := newShared(t)
	c := f.client()
	slow := pull(f, c.FollowKey(f.ctx, f.stream, "a", client.Position{}))
	quick := pull(f, c.FollowKey(f.ctx, f.stream, "a", client.Position{}))
	for id := int64(1); id <= 24; id++ {
		f.publish(c, item("a", strings.Repeat("x", 500_000), 0))
		f.wantNext(quick, id)
		if id <= 2 {
			f.wantNext(slow, id)
		}
	}
	for id := int64(3); id <= 24; id++ {
		f.wantNext(slow, id)
	}
}

// TestKeysOfFollowers fails where the feed and the node disagree on which keys are equal.
func TestKeysOfFollowers(t *testing.T) {
	for _, test := range []struct {
		keyType, stored, other string
		key                    any
	}{
		{"varchar(9)", "o''x", "O''x", "o'x"},
		{"text", "", " ", ""},
		{"smallint", "7", "8", 7},
		{"numeric(12,6)", "1.5", "15", 1.5},
		{"bytea", `\x00`, `\x`, []byte{0}},
		{"timestamptz", "2026-01-01 12:00Z", "2026-01-01 13:00Z", "2026-01-01 13:00+01"},
		{"uuid", strings.Repeat("a", 32), strings.Repeat("b", 32), strings.Repeat("A", 32)},
	} {
		t.Run(test.keyType, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.exec("DROP STREAM %s", "CREATE STREAM %s (n int, k "+test.keyType+") WITH (key = 'k')")
			next := pull(f, f.client().FollowKey(f.ctx, f.stream, test.key, client.Position{}))
			for _, id := range []int64{2, 4} { // from a page, and from the feed
				f.exec("CLAIM STREAM %s", "INSERT INTO %s (k) VALUES ('"+test.other+"'), ('"+test.stored+"')")
				f.wantNext(next, id)
			}
		})
	}
}

// TestChangesUnderKeyFollower fails where a follower of a key goes on in silence, or misses entries after an ALTER.
func TestChangesUnderKeyFollower(t *testing.T) {
	t.Parallel()
	f := newShared(t)
	c, network := f.faultyClient()
	follow := func(key any, after client.Position) func() (client.Entry, error) {
		return pull(f, c.FollowKey(f.ctx, f.stream, key, after))
	}
	const insert = "INSERT INTO %s VALUES ('a', 'pen')"
	f.exec(insert)
	next := follow("a", client.Position{})
	first := f.wantNext(next, 1).Position
	f.exec(insert)
	second := f.wantNext(next, 2).Position

	f.exec("ALTER STREAM %s ADD COLUMN price int", insert)
	newer := follow("a", second)
	f.wantNext(newer, 3)
	f.wantNext(next, 3)
	f.exec(insert)
	f.ok(f.wantNext(newer, 4).Scan(nil, nil, new(*int)))
	f.wantNext(next, 4)
	network.cut(true)
	f.exec("ALTER STREAM %s RENAME COLUMN cart TO basket", insert)
	network.cut(false)
	last := f.wantNext(next, 5).Position

	last.Term++
	_, err := follow("a", last)()
	f.fails(err, client.ErrDiverged, "term")
	_, err = follow(nil, first)()
	f.fails(err, nil, "cannot be a key")
	f.exec("ALTER STREAM %s SET (expiring_keys)", "TRIM STREAM %s TO 4")
	f.until("the trim is seen", func() bool { _, err = follow("a", first)(); return err != nil })
	f.fails(err, client.ErrTrimmed, "")
	f.exec("DROP STREAM %s", "CREATE STREAM %s")
	_, err = next()
	f.fails(err, client.ErrDiverged, "")
	_, err = follow("a", client.Position{})()
	f.fails(err, nil, "no key")
}

// TestErrorsStayWithTheirFollowers fails if a bad position or key ends another follower that shares its statement.
func TestErrorsStayWithTheirFollowers(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec("DROP STREAM %s", "CREATE STREAM %s (at_end int) WITH (writers = 'any', key = 'at_end', expiring_keys)",
		"INSERT INTO %s VALUES (1), (2), (3)", "TRIM STREAM %s TO 2")
	c := f.client()
	tail := f.wantNext(pull(f, c.Read(f.ctx, f.stream, client.Position{Entry: 2})), 3)
	var followers sync.WaitGroup
	for range 5 {
		for want, entries := range map[string]iter.Seq2[client.Entry, error]{
			"entry 2":         c.FollowKey(f.ctx, f.stream, 2, client.Position{}),
			"entry 3":         c.FollowKey(f.ctx, f.stream, 3, client.Position{Entry: 2}),
			"22P02":           c.FollowKey(f.ctx, f.stream, "x", client.Position{}),
			"cannot be a key": c.FollowKey(f.ctx, f.stream, nil, client.Position{}),
			"diverged":        c.FollowKey(f.ctx, f.stream, 3, client.Position{Entry: 2, Term: tail.Term + 1}),
			"trimmed":         c.FollowKey(f.ctx, f.stream, 3, client.Position{Stream: tail.Stream}),
		} {
			followers.Go(func() {
				e, err := pull(f, entries)()
				if got := fmt.Sprint("entry ", e.Entry, err); !strings.Contains(got, want) {
					t.Errorf("got %s, want %s", got, want)
				}
			})
		}
	}
	followers.Wait()
}
