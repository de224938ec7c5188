package main

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// sink is a connection that counts what is written to it.
type sink struct {
	net.Conn
	written int
}

func (s *sink) Write(data []byte) (int, error) {
	s.written += len(data)
	return len(data), nil
}

// An append that a server refuses, or has not synced, must not count as acknowledged.
func TestReplies(t *testing.T) {
	fromSQL := func(l link) error { return sqlLink{link: l}.awaitRows(0) }
	fromNATS := func(l link) error {
		_, _, err := natsLink{link: l}.reply()
		return err
	}
	for _, c := range []struct {
		await func(link) error
		reply string
		ok    bool
	}{
		{fromSQL, "2\x00\x00\x00\x04Z\x00\x00\x00\x05I", true},
		{fromSQL, "E\x00\x00\x00\x09Mno\x00\x00Z\x00\x00\x00\x05I", false},
		{fromSQL, "D\x00\x00\x00\x06\x00\x00Z\x00\x00\x00\x05I", false},
		{fromNATS, "INFO {}\r\nPING\r\nMSG inbox 1 9\r\n{\"seq\":1}\r\n", true},
		{fromNATS, "MSG inbox 1 12\r\n{\"error\":{}}\r\n", false},
		{fromNATS, "HMSG inbox 1 16 16\r\nNATS/1.0 503\r\n\r\n\r\n", false},
		{awaitSynced, "$3\r\n1-0\r\n*2\r\n:1\r\n:2\r\n", true},
		{awaitSynced, "$3\r\n1-0\r\n*2\r\n:1\r\n:0\r\n", false},
		{awaitSynced, "-OOM\r\n*2\r\n:1\r\n:1\r\n", false},
	} {
		l := link{new(sink), bufio.NewReader(strings.NewReader(c.reply))}
		if err := c.await(l); (err == nil) != c.ok || c.ok && l.in.Buffered() > 0 {
			t.Errorf("%q: error %v, %d bytes unread", c.reply, err, l.in.Buffered())
		}
	}
}

// A session waits only when its window is exactly full, and ends at the first refusal.
func TestWindow(t *testing.T) {
	conn, acknowledged, refusal := new(sink), 0, errors.New("refused")
	s := session{link: link{conn, bufio.NewReader(conn)}, inFlight: 100}
	s.encode = func(dst []byte, data noise) []byte { return data.appendTo(dst, appendBytes) }
	s.await = func() error {
		if n := conn.written/appendBytes - acknowledged; n != s.inFlight {
			t.Fatalf("%d appends are in flight", n)
		}
		acknowledged++
		if acknowledged == 250 {
			return refusal
		}
		return nil
	}
	if _, err := s.run(time.Now().Add(time.Hour)); !errors.Is(err, refusal) {
		t.Errorf("the session ended with %v", err)
	}
}

// At a fixed rate, a stall must also count for the appends that were due during it.
func TestPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		takes := []time.Duration{1, 25, 1, 1, 1, 1}
		s := session{call: func([]byte) error {
			time.Sleep(takes[0] * time.Millisecond)
			takes = takes[1:]
			return nil
		}}
		got, err := s.runPaced(func() time.Duration { return 10 * time.Millisecond }, time.Now().Add(60*time.Millisecond))
		if want := "[1ms 25ms 16ms 7ms 1ms 1ms]"; fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s; error %v", got, want, err)
		}
	})
}

// recorded is a load that notes each of its steps, and whose slices take 10 ms longer than they should. Its second
// slice stalls.
type recorded struct{ steps *[]string }

func (r recorded) run(ctx context.Context, t *turn) ([]figure, error) {
	note := func(step string) { *r.steps = append(*r.steps, t.system.(*walle).program+step) }
	note("+")
	defer note("-")
	slices := 0
	used, err := t.inSlices(ctx, 1, func(_ int, end time.Time) (int, error) {
		note("")
		time.Sleep(time.Until(end) + 10*time.Millisecond)
		slices++
		if slices == 2 {
			time.Sleep(time.Second)
		}
		return 11, nil
	})
	return used.rateFigures("slices"), err
}

// The slices of two systems must alternate, with each system first in turn. Neither system may prepare or clean up between
// the other's slices, or be charged for them. One stall must not change a rate.
func TestSlices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var steps []string
		o := options{duration: 400 * time.Millisecond, slice: 100 * time.Millisecond}
		entrants := []entrant{{system: &walle{program: "a"}}, {system: &walle{program: "b"}}}
		figures, err := o.takeTurns(t.Context(), entrants, recorded{&steps}, "log", 0)
		if got, want := strings.Join(steps, " "), "a+ b+ b a a b b a a b b- a-"; err != nil || got != want {
			t.Fatalf("got %s, want %s; error %v", got, want, err)
		}
		if a, b := figures[0][0].value, figures[1][0].value; a != 100 || b != 100 {
			t.Errorf("the rates are %v and %v, want 100", a, b)
		}
	})
}

func TestEntriesDoNotCompress(t *testing.T) {
	var packed bytes.Buffer
	w, data := gzip.NewWriter(&packed), newNoise()
	for range 1000 {
		_, _ = w.Write(data.appendTo(nil, copyBytes)) // Close returns the error
	}
	if err := w.Close(); err != nil || packed.Len() < 1000*copyBytes {
		t.Errorf("%d bytes, error %v", packed.Len(), err)
	}
}
