package client

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// fakeNode returns how long the answer takes to a probe that arrives at a time.
type fakeNode func(at time.Duration) time.Duration

// connTo returns a connection to the first of the nodes, which is good only for probes.
func connTo(nodes ...fakeNode) *conn {
	c, began := &conn{client: new(Client)}, time.Now()
	for _, node := range nodes {
		dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
			near, far := net.Pipe()
			go func() {
				if _, err := io.ReadFull(far, make([]byte, 8)); err == nil && sleep(ctx, node(time.Since(began))) {
					_, _ = far.Write([]byte("N")) // the probe may have given up
				}
			}()
			return near, nil
		}
		c.client.hosts = append(c.client.hosts, &pgconn.Config{Host: "/socket", DialFunc: dial})
	}
	c.redial, c.signsOfLife = dialers(context.Background(), c.client.hosts[0])[0], new(atomic.Uint64)
	c.watch(claimProbeAfter, patience)
	return c
}

// TestProbe fails if a node is left although no other is better, if a frozen one is not left quickly, or if a stall of all
// nodes does not postpone the next probe.
func TestProbe(t *testing.T) {
	healthy := func(time.Duration) time.Duration { return time.Millisecond }
	frozen := func(time.Duration) time.Duration { return time.Hour }
	throttled := func(at time.Duration) time.Duration { return at / (100 * time.Millisecond) * time.Second }
	for name, c := range map[string]struct {
		nodes     []fakeNode
		want      error
		postponed bool
	}{
		"a slow statement":          {[]fakeNode{healthy, healthy}, nil, false},
		"one node answers":          {[]fakeNode{frozen, frozen, healthy}, errFrozen, false},
		"all stall":                 {[]fakeNode{frozen, frozen, frozen}, nil, true},
		"another runs for a moment": {[]fakeNode{frozen, throttled}, nil, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			conn, began := connTo(c.nodes...), time.Now()
			err := conn.probe(t.Context(), claimProbeAfter)
			next, _ := conn.timeouts()
			if took := time.Since(began); err != c.want || took > time.Second/4 || (next > claimProbeAfter) != c.postponed {
				t.Errorf("%s: the verdict is %v after %v, and the next probe comes after %v", name, err, took, next)
			}
		})
	}
}

// TestAnswerDuringProbe fails if an answer is read only when a probe has ended.
func TestAnswerDuringProbe(t *testing.T) {
	near, far := net.Pipe()
	c, read := connTo(func(time.Duration) time.Duration { return time.Hour }), make(chan error, 1)
	c.socket = near
	c.redial = func(context.Context) (net.Conn, error) {
		_ = far.SetWriteDeadline(time.Now().Add(10 * time.Second))
		_, err := far.Write([]byte("Z")) // returns when it has been read
		read <- err
		far.Close()
		return nil, net.ErrClosed
	}
	if _, err := c.Read(make([]byte, 1)); err != nil || <-read != nil {
		t.Errorf("the answer was not read during the probe: %v", err)
	}
}

// TestPatience fails unless patience doubles after each late answer, stays within a claim's limit, and returns to normal.
func TestPatience(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &conn{client: new(Client)}
		c.watchWithin(probeAfter, patience, 5*patience)
		for _, want := range []time.Duration{patience, 2 * patience, 4 * patience, 5 * patience} {
			if _, got := c.timeouts(); got != want {
				t.Fatalf("the patience is %v, want %v", got, want)
			}
			c.noteSilence(want)
		}
		<-time.After(time.Minute)
		if _, got := c.timeouts(); got != patience {
			t.Errorf("a minute later, the patience is %v", got)
		}
	})
}

// TestLocalIdentify fails if a move's look at the node's own catalog weakens the later reads of its session.
func TestLocalIdentify(t *testing.T) {
	c, err := New("") // TestMain names the cluster
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var shown result
	err = c.ask(t.Context(), "missing", func(conn *conn) (err error) {
		stream("missing").sendLocalIdentify(conn)
		if _, err := conn.receiveIdentity(); err != nil {
			return err
		}
		shown, err = conn.query("SHOW read_consistency")
		return err
	})
	if err != nil || string(shown.row[0]) != "linearizable" {
		t.Errorf("reads are %s: %v", shown.row, err)
	}
}

// TestClaimAppendTimeout fails if a claim's appends keep the default timeout, or lose one that the user has chosen.
func TestClaimAppendTimeout(t *testing.T) {
	for given, want := range map[string]string{"": "30s", "append_timeout=1h": "1h"} {
		c, err := New(given) // TestMain names the cluster
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		var shown result
		err = c.borrow(t.Context(), func(conn *conn) (err error) {
			if err := conn.declare(""); err != nil {
				return err
			}
			shown, err = conn.query("SHOW append_timeout")
			return err
		})
		if err != nil || string(shown.row[0]) != want {
			t.Errorf("with %q, the timeout is %s: %v", given, shown.row, err)
		}
	}
}
