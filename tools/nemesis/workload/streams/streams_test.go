package streams

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/nemesis/history"
	"github.com/walle-log/walle/tools/rig"
)

// TestOutcomeOf fails if an append that may be in the log is taken for one that is not, or the
// other way round.
func TestOutcomeOf(t *testing.T) {
	for _, c := range []struct {
		err  error
		want history.Outcome
	}{
		{nil, history.Applied},
		{&pgconn.PgError{Code: "WA001"}, history.NotApplied},
		{&pgconn.PgError{Code: "53100"}, history.NotApplied},
		{&pgconn.PgError{Code: "08007"}, history.Unknown},
		{&pgconn.PgError{Code: "57P01"}, history.Unknown},
		{fmt.Errorf("append: %w", &pgconn.PgError{Code: "08007"}), history.Unknown},
		{errNotSent{&pgconn.PgError{Code: "57P01"}}, history.NotApplied},
		{errNotSent{net.ErrClosed}, history.NotApplied},
		{net.ErrClosed, history.Unknown},
		{errUnanswered, history.Unknown},
		{errRolledBack, history.NotApplied},
		{errThere, history.Present},
		{errTrimmed, history.Unknown},
		{errAbsent{&pgconn.PgError{Code: "23505"}}, history.Absent},
	} {
		if got := outcomeOf(c.err); got != c.want {
			t.Errorf("%v: %d, want %d", c.err, got, c.want)
		}
	}
	if !rig.IsBug(fmt.Errorf("read: %w", &pgconn.PgError{Code: "XX000"})) || rig.IsBug(errors.New("broken")) {
		t.Error("a bug of WALLE passes for something else, or the other way round")
	}
}

// TestAnswerOf fails if a clerk's statement that may have been done is taken for one that was
// not, or the other way round.
func TestAnswerOf(t *testing.T) {
	for _, c := range []struct {
		err   error
		want  history.Answer
		known bool
	}{
		{nil, history.Done, true},
		{&pgconn.PgError{Code: "42P01"}, history.NoStream, true},
		{&pgconn.PgError{Code: "42P07"}, history.Exists, true},
		{&pgconn.PgError{Code: "08007"}, history.NoAnswer, true},
		{net.ErrClosed, history.NoAnswer, true},
		{&pgconn.PgError{Code: "55P03"}, "", false},
	} {
		if got, known := answerOf(c.err); got != c.want || known != c.known {
			t.Errorf("%v: %q, %t, want %q, %t", c.err, got, known, c.want, c.known)
		}
	}
}

// TestPayload fails if a changed payload is accepted.
func TestPayload(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for i := range 200 {
		p := newPayload(fmt.Sprintf("name/%d", i), r)
		if err := checkPayload(p); err != nil {
			t.Fatal(err)
		}
		p[r.IntN(len(p))] ^= 1
		if checkPayload(p) == nil {
			t.Fatalf("a changed payload passes: %q", p)
		}
	}
	if checkPayload(nil) == nil {
		t.Error("an empty payload passes")
	}
}

// TestBelief fails if a program answers from its memory when it must not.
func TestBelief(t *testing.T) {
	now := time.Second
	s := &stream{Stream: &history.Stream{Name: "s"}, run: run{&campaign.Run{Report: campaign.NewReport(io.Discard)}}}
	b := belief{stream: s, who: "w", now: func() time.Duration { return now }}
	answers := func() bool {
		before := s.run.Count("reads under a lease", 0)
		b.answer()
		return s.run.Count("reads under a lease", 0) > before
	}
	for _, step := range []struct {
		name string
		do   func()
		want bool
	}{
		{"no claim", func() {}, false},
		{"a claim, and nothing read", func() { b.claimed(1, now, now+time.Second) }, false},
		{"all is read", func() { b.is(cursor{}) }, true},
		{"something is in flight", b.unsure, false},
		{"it is answered", func() { b.is(cursor{}) }, true},
		{"the lease is over", func() { now += time.Second }, false},
		{"it is renewed", func() { b.renewed(now + time.Second) }, true},
		{"an old renewal comes late", func() { b.renewed(now) }, true},
		{"it is given up", b.giveUp, false},
	} {
		step.do()
		if got := answers(); got != step.want {
			t.Errorf("%s: it answers: %t, want %t", step.name, got, step.want)
		}
	}
}
