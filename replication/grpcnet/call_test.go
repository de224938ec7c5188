package grpcnet

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/replication"
)

// TestCall fails if a call does not carry its method, its body of any size, or its answer.
func TestCall(t *testing.T) {
	a := newHost(t, 1, Handlers{})
	b := newHost(t, 2, Handlers{Call: func(_ context.Context, from replication.NodeID, method string, body []byte) ([]byte, error) {
		return append([]byte(fmt.Sprintf("%v %s ", from, method)), body...), nil
	}})
	join(t, a, b)
	for _, size := range []int{0, 10, copyBelow, 20 << 20} {
		body := bytes.Repeat([]byte{'x'}, size)
		got, err := a.Call(context.Background(), 2, "create", body)
		if err != nil || !bytes.Equal(got, append([]byte("n1 create "), body...)) {
			t.Errorf("%d bytes: got %d, %v", size, len(got), err)
		}
	}
}

// TestCallError fails if the caller can't tell by the code what went wrong on the other node.
func TestCallError(t *testing.T) {
	body := bytes.Repeat([]byte{1}, maxError)
	a := newHost(t, 1, Handlers{Call: func(_ context.Context, _ replication.NodeID, method string, _ []byte) ([]byte, error) {
		if method == "plain" {
			return nil, errors.New("just a text")
		}
		return nil, fmt.Errorf("wrapped: %w", &Error{Code: 42, Message: "stream exists", Body: body})
	}})
	b := newHost(t, 2, Handlers{})
	join(t, a, b)
	_, err := b.Call(context.Background(), 1, "create", nil)
	var e *Error
	if !errors.As(err, &e) || e.Code != 42 || e.Message != "stream exists" || !bytes.Equal(e.Body, body) || errors.Is(err, ErrNotSent) {
		t.Errorf("got %v", err)
	}
	if _, err = b.Call(context.Background(), 1, "plain", nil); !errors.As(err, &e) || e.Code != 0 || e.Message != "just a text" {
		t.Errorf("got %v", err)
	}
	if _, err = a.Call(context.Background(), 2, "unserved", nil); !errors.As(err, &e) {
		t.Errorf("a node without a handler answered %v", err)
	}
}

// TestCallOutcome fails if the caller can't tell a call that was surely not carried out from
// one that may have been.
func TestCallOutcome(t *testing.T) {
	started := make(chan struct{}, 1)
	a := newHost(t, 1, Handlers{})
	b := newHost(t, 2, Handlers{Call: func(ctx context.Context, _ replication.NodeID, _ string, _ []byte) ([]byte, error) {
		started <- struct{}{}
		<-ctx.Done()
		return nil, ctx.Err()
	}})
	join(t, a, b)

	if _, err := a.Call(context.Background(), 9, "m", nil); !errors.Is(err, ErrNotSent) {
		t.Errorf("a call to an unknown node failed with %v", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	go func() { <-started; cancel() }()
	if _, err := a.Call(ctx, 2, "m", nil); !errors.Is(err, context.Canceled) || errors.Is(err, ErrNotSent) {
		t.Errorf("a cancelled call failed with %v", err)
	}
	err := ErrNotSent
	for timeout := 10 * time.Millisecond; errors.Is(err, ErrNotSent); timeout *= 2 { // a slow machine may time out before sending
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		_, err = a.Call(ctx, 2, "m", nil)
		cancel()
	}
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a call that took too long failed with %v", err)
	}
	b.Close()
	a.await(t, "its end is seen", func(s PeerStatus) bool { return !s.Connected })
	for end := time.Now().Add(patience); !errors.Is(err, ErrNotSent) && time.Now().Before(end); { // the other connection notices later
		_, err = a.Call(context.Background(), 2, "m", nil)
	}
	if !errors.Is(err, ErrNotSent) {
		t.Errorf("a call to a closed node failed with %v", err)
	}
}

// lateTimer is a context whose timer fires after its deadline.
type lateTimer struct {
	context.Context
	deadline time.Time
}

func (l lateTimer) Deadline() (time.Time, bool) { return l.deadline, true }

// TestDeadlineSeen fails if a call can end because of its deadline while the caller's context is still active, or with an
// error that says something else. The caller would then blame the other node.
func TestDeadlineSeen(t *testing.T) {
	a := newHost(t, 1, Handlers{})
	b := newHost(t, 2, Handlers{Call: func(ctx context.Context, _ replication.NodeID, _ string, _ []byte) ([]byte, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}})
	join(t, a, b)
	for _, left := range []time.Duration{-time.Second, 50 * time.Millisecond} {
		ctx, cancel := context.WithCancel(context.Background())
		late := time.AfterFunc(max(left, 0)+100*time.Millisecond, cancel)
		defer late.Stop()
		if _, err := a.Call(lateTimer{ctx, time.Now().Add(left)}, 2, "m", nil); !errors.Is(err, context.DeadlineExceeded) || ctx.Err() == nil {
			t.Errorf("with %v left, the call failed with %v, its context with %v", left, err, ctx.Err())
		}
	}
}

// TestHello fails if nodes that know nothing of each other can't introduce themselves, or if a
// refusal does not carry its reason.
func TestHello(t *testing.T) {
	answer := Hello{Node: Peer{ID: 2, Name: "b", Addr: "b:7433"}, Cluster: 1<<64 - 1, Version: "v2", Members: []Peer{{ID: 1<<63 + 1, Name: "c"}}}
	b := listen(t, Config{Self: Peer{ID: 2, Name: "b"}}, "127.0.0.1:0", Handlers{Hello: func(_ context.Context, h Hello) (Hello, error) {
		if h.Node.Name != "a" {
			return Hello{}, &Error{Code: 3, Message: "who are you, " + h.Node.Name}
		}
		return answer, nil
	}})
	a, err := Listen(Config{Self: Peer{ID: 1, Name: "a"}, Lineage: firstStart, Mark: noMark}, "127.0.0.1:0") // in no cluster, and not serving yet
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	got, err := a.Hello(context.Background(), b.Addr(), Hello{Node: Peer{ID: 1, Name: "a"}})
	if err != nil || fmt.Sprint(got) != fmt.Sprint(answer) {
		t.Errorf("got %+v, %v", got, err)
	}
	var e *Error
	if _, err = a.Hello(context.Background(), b.Addr(), Hello{Node: Peer{Name: "x"}}); !errors.As(err, &e) || e.Code != 3 {
		t.Errorf("got %v", err)
	}
	if _, err = a.Hello(context.Background(), "127.0.0.1:1", Hello{}); !errors.Is(err, ErrNotSent) {
		t.Errorf("hello to an unused address failed with %v", err)
	}
}

// TestFormation fails if a node does not connect when it joins its cluster after it began to
// listen.
func TestFormation(t *testing.T) {
	a, err := Listen(Config{Self: Peer{ID: 1, Name: "a"}, Lineage: firstStart, Mark: noMark, RetryMin: time.Millisecond}, "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	early := &host{Net: a, got: make(chan replication.Envelope, 1)}
	b := newHost(t, 2, Handlers{})
	early.SetPeers([]Peer{b.asPeer()})
	b.SetPeers([]Peer{early.asPeer()})
	if _, err := b.Call(shortly(t), 1, "m", nil); err == nil {
		t.Error("a call was answered before Serve")
	}
	a.Serve(Handlers{Deliver: early.deliver})
	if _, err := b.Call(context.Background(), 1, "m", nil); err == nil || !strings.Contains(err.Error(), "belongs to no cluster yet") {
		t.Errorf("a call failed with %v", err)
	}
	a.SetCluster(testCluster)
	early.await(t, "all lanes are up", allUp)
	b.Send([]replication.Envelope{{To: 1, Msg: replication.Probe{}}})
	early.receive(t)
}

// shortly returns a context for calls that must fail.
func shortly(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}
