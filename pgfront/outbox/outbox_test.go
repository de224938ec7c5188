package outbox

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/walle-log/walle/pgfront/wire"
)

// text is a Reply that is replaced by the error of its append.
type text struct {
	Ticket
	messages string
}

func (r *text) Size() int      { return len(r.messages) }
func (r *text) Abandon() error { return errors.New("unknown") }

func (r *text) Write(out *wire.Buffer, err error) {
	if err != nil {
		out.Raw([]byte(err.Error()))
	} else {
		out.Raw([]byte(r.messages))
	}
}

// TestOutboxOrder says that everything reaches the client in its order, whatever
// the order of the answers, and that asides come between messages, once each.
func TestOutboxOrder(t *testing.T) {
	client, server := net.Pipe()
	o := New(server, Limits{Replies: 10, Bytes: 500})
	received := make(chan []byte)
	go func() {
		all, _ := io.ReadAll(client)
		received <- all
	}()
	var want bytes.Buffer
	var answers sync.WaitGroup
	broken := errors.New("broken")
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 2000 {
		line := fmt.Sprintf("<%d>", i)
		if random.IntN(3) == 0 {
			want.WriteString(line)
			if err := o.Send([]byte(line)); err != nil {
				t.Fatal(err)
			}
			continue
		}
		it := &text{messages: line}
		if err := o.Queue(it); err != nil {
			t.Fatal(err)
		}
		var outcome error
		if random.IntN(4) == 0 {
			outcome = broken
			want.WriteString("broken")
		} else {
			want.WriteString(line)
		}
		answers.Go(func() {
			o.Resolve(it, outcome)
			o.Resolve(it, broken) // a second answer does not count
		})
		if random.IntN(50) == 0 {
			answers.Go(func() { o.Notify([]byte("{}")) })
		}
	}
	if err := o.AwaitAppends(context.Background()); err != nil {
		t.Fatal(err)
	}
	answers.Wait()
	o.Close(nil)
	server.Close()
	got := <-received
	if asides := bytes.Count(got, []byte("{}")); asides == 0 || asides > 80 {
		t.Errorf("%d asides", asides)
	}
	if got = bytes.ReplaceAll(got, []byte("{}"), nil); !bytes.Equal(got, want.Bytes()) {
		t.Errorf("got %d bytes, want %d in their order", len(got), want.Len())
	}
}

// TestOutboxBounds says that a session waits while its client reads nothing, and
// goes on when the connection breaks.
func TestOutboxBounds(t *testing.T) {
	client, server := net.Pipe()
	o := New(server, Limits{Replies: 3, Bytes: 1 << 20})
	sent := make(chan int)
	go func() {
		defer close(sent)
		for i := range 100 {
			it := &text{messages: "x"}
			if o.Queue(it) != nil {
				return
			}
			o.Resolve(it, nil)
			sent <- i
		}
	}()
	for range 3 { // more than these cannot be: one is being written, three wait
		<-sent
	}
	client.Close()
	last := 0
	for last = range sent {
	}
	if last > 10 {
		t.Errorf("%d items were taken for a client that was gone", last)
	}
	o.Close(nil)
	if o.Err() == nil {
		t.Error("the broken connection was not noticed")
	}
}

// TestOutboxCrowded says that a client that reads nothing may have few answers wait for it
// while the node has no memory left, and that its session goes on when it reads.
func TestOutboxCrowded(t *testing.T) {
	client, server := net.Pipe()
	o := New(server, Limits{Replies: 1000, Bytes: 1 << 30, LowMemory: func() bool { return true }})
	var sent atomic.Int64
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for range 100 {
			it := &text{messages: strings.Repeat("x", fewBytes/2)}
			if o.Queue(it) == nil {
				o.Resolve(it, nil)
				sent.Add(1)
			}
		}
		o.Close(nil)
		server.Close()
	}()
	received := 0
	for buf := make([]byte, fewBytes/2); ; {
		n, err := client.Read(buf)
		received += n
		if err != nil {
			break
		}
		if ahead := int(sent.Load()) - received*2/fewBytes; ahead > 8 {
			t.Fatalf("%d answers wait", ahead)
		}
	}
	<-ended
	if received != 50*fewBytes {
		t.Errorf("received %d bytes", received)
	}
}

// TestOutboxAbandon says that a client that gives up waiting is answered at once.
func TestOutboxAbandon(t *testing.T) {
	client, server := net.Pipe()
	defer client.Close()
	o := New(server, DefaultLimits)
	it := &text{messages: "applied"}
	if err := o.Queue(it); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if o.AwaitAppends(ctx) == nil {
		t.Error("the wait ended with an append in flight")
	}
	o.Abandon()
	buf := make([]byte, 100)
	n, err := client.Read(buf)
	if err != nil || !strings.Contains(string(buf[:n]), "unknown") {
		t.Errorf("read %q, %v", buf[:n], err)
	}
	o.Resolve(it, nil) // too late
	o.Close(nil)
}

// TestOutboxLatest says that of the notifications with one key which could not
// be sent the last one is, whether they are held or the client does not read.
func TestOutboxLatest(t *testing.T) {
	client, server := net.Pipe()
	defer client.Close()
	o := New(server, DefaultLimits)
	notify := func(key string, messages ...string) {
		for _, m := range messages {
			o.NotifyLatest(key, []byte(m))
		}
	}
	receive := func(want string) {
		t.Helper()
		buf := make([]byte, len(want))
		if _, err := io.ReadFull(client, buf); err != nil || string(buf) != want {
			t.Fatalf("received %q, %v, want %q", buf, err, want)
		}
	}
	o.HoldLatest(true)
	notify("a", "<a1>", "<a2>", "<a3>")
	notify("b", "<b1>", "<b2>")
	o.ForgetLatest("b")
	o.Notify([]byte("{}")) // is not held
	receive("{")           // what follows has to wait until the rest is read
	o.HoldLatest(false)
	receive("}<")
	notify("a", "<a4>", "<a5>", "<a6>")
	notify("b", "<b3>")
	o.ForgetLatest("a")
	notify("a", "<a7>")
	o.ForgetLatest("b")
	receive("a3><a7>")
	o.Close(nil)
}
