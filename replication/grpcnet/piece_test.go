package grpcnet

import (
	"context"
	"math/rand"
	"net"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/internal/memnet"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/outflow"
)

// TestPieces fails if a message changes on its way in pieces, also after another one that was given up.
func TestPieces(t *testing.T) {
	r := rand.New(rand.NewSource(1))
	rests, begun := make(cutter), make(joiner)
	for range 200 {
		sent := randomEnvelope(r, replication.Append{})
		var got []replication.Envelope
		pass := func(p outflow.Piece) {
			out, in := envelopes{list: []replication.Envelope{sent}}, envelopes{from: 1, to: 2}
			out.list[0].Msg = p
			rests.cut(out.list)
			if err := decode(encode(&out), &in); err != nil {
				t.Fatal(err)
			}
			whole, err := begun.join(&in.list[0], in.list[0].Msg.(piece))
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, whole...)
		}
		size := sizeOf(&sent)
		pass(outflow.Piece{Of: sent.Msg, To: size / 2, Size: size})
		pass(outflow.Piece{})
		for from, to := 0, 0; from < size; from = to {
			to = min(size, from+1+r.Intn(1<<r.Intn(15)))
			pass(outflow.Piece{Of: sent.Msg, From: from, To: to, Size: size})
		}
		if len(got) != 1 || !reflect.DeepEqual(normal(got[0]), sent) || len(rests)+len(begun) > 0 {
			t.Fatalf("sent %v, got %v; %d and %d are left", sent, got, len(rests), len(begun))
		}
	}
}

// slowDownload is a network on which the node that dials reads 10 Mbit/s, behind buffers of megabytes.
type slowDownload struct{ *memnet.Network }

func (n slowDownload) Dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, addr)
	return slowReader{conn}, err
}

type slowReader struct{ net.Conn }

func (c slowReader) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	time.Sleep(time.Duration(n) * time.Second / 1_250_000)
	return n, err
}

// TestLargeMessageOnSlowLink fails if 16 MB break a link of 10 Mbit/s, leave it idle, or delay another stream.
func TestLargeMessageOnSlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // the connections drain
		network := slowDownload{new(memnet.Network)}
		receiver := listen(t, Config{Self: Peer{ID: 1, Name: "n1"}, Network: network}, "n1:1", Handlers{})
		sender := listen(t, Config{Self: Peer{ID: 2, Name: "n2"}, Network: network}, "n2:1", Handlers{})
		join(t, receiver, sender)
		large, small := appendOf(1, 16e6), appendOf(1, 100)
		large.To, small.To, small.Stream = 1, 1, 2
		began := time.Now()
		sender.Send([]replication.Envelope{large})
		for arrived := false; !arrived; {
			sent := time.Now()
			sender.Send([]replication.Envelope{small})
			arrived = receiver.receive(t).Stream == large.Stream
			if time.Since(sent) > 300*time.Millisecond || time.Since(began) > 13500*time.Millisecond {
				t.Fatalf("after %v, a small message has taken %v", time.Since(began), time.Since(sent))
			}
		}
		if notice := sender.receive(t); notice.Msg != (replication.Underway{}) || notice.From != 1 {
			t.Errorf("the sender is told %v", notice)
		}
	})
}
