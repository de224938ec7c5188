package client_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/client"
)

func TestGet(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	c := f.client()
	claim := f.campaign(c)
	last := f.append(claim, "one", "two", "three")
	f.ok(claim.Trim(f.ctx, 2))
	if e, err := c.Get(f.ctx, f.stream, client.Position{Entry: 2}); string(e.Data) != "two" {
		t.Errorf("entry 2 is %q, %v", e.Data, err)
	}
	for at, want := range map[client.Position]error{
		{Entry: 1}:                          client.ErrTrimmed,
		{Entry: 4}:                          client.ErrDiverged,
		{Entry: 3, Term: last.Term + 1}:     client.ErrDiverged,
		{Entry: 3, Stream: last.Stream + 1}: client.ErrDiverged,
	} {
		_, err := c.Get(f.ctx, f.stream, at)
		f.fails(err, want, "")
	}
}

// TestCreate fails if a second call changes the stream.
func TestCreate(t *testing.T) {
	t.Parallel()
	f := newFixture(t).part(0)
	c := f.client()
	f.ok(c.Create(f.ctx, f.stream, client.StreamOptions{Shared: true, Retention: time.Hour}))
	f.ok(c.Create(f.ctx, f.stream, client.StreamOptions{}))
	_, err := c.Publish(f.ctx, f.stream, client.Event{Data: []byte("a")})
	f.ok(err)
	if archived, err := c.Archived(f.ctx, f.stream); archived || err != nil {
		t.Errorf("Archived returns %v, %v", archived, err)
	}
}

// TestDefine fails if the former version of a program cannot start any more, or removes the newer one's column.
func TestDefine(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	c, name := f.client(), fmt.Sprint("bookings", streams.Add(1))
	for _, columns := range []string{"id int", "id int, coupon text", "id int"} {
		f.ok(c.Define(f.ctx, fmt.Sprintf("CREATE OR ALTER STREAM %s (%s) WITH (writers = 'any', key = 'id')", name, columns)))
	}
	f.exec("SELECT coupon FROM " + name)
	f.fails(c.Define(f.ctx, "DROP STREAM "+name), nil, "may be repeated")
}

func TestConflictWrapsItsRefusal(t *testing.T) {
	t.Parallel()
	f := newFixture(t).part(0)
	f.exec("CREATE STREAM %s (seat text, buyer text) WITH (writers = 'any', key = 'seat')", "INSERT INTO %s VALUES ('12A', 'anna')")
	_, err := f.client().Publish(f.ctx, f.stream, client.Event{Values: []any{"12A", "ben"}, Version: 1})
	f.fails(err, nil, "version conflict: Key (seat, version)=(12A, 1) already exists. The current version is 1.")
	if refusal, ok := errors.AsType[*pgconn.PgError](err); !ok || refusal.Code != "23505" {
		t.Errorf("the error wraps %v", refusal)
	}
}
