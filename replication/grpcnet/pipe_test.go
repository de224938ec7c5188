package grpcnet

import (
	"bytes"
	"testing"

	"github.com/walle-log/walle/replication"
)

// TestPipe fails if a pipe loses or reorders messages of any size, or if one end does not notice that the other has closed.
func TestPipe(t *testing.T) {
	served := make(chan replication.NodeID)
	a := newHost(t, 1, Handlers{})
	b := newHost(t, 2, Handlers{Pipe: func(from replication.NodeID, p Pipe) {
		for m, err := p.Recv(); err == nil; m, err = p.Recv() {
			if string(m) == "close" || p.Send(m) != nil {
				p.Close()
			}
		}
		served <- from
	}})
	join(t, a, b)
	for _, closer := range []string{"caller", "handler"} {
		p, err := a.Pipe(t.Context(), 2)
		if err != nil {
			t.Fatal(err)
		}
		messages := [][]byte{{1}, bytes.Repeat([]byte{2}, 2<<20), {3}}
		for _, m := range messages {
			if err := p.Send(m); err != nil {
				t.Fatal(err)
			}
		}
		for _, m := range messages {
			if got, err := p.Recv(); err != nil || !bytes.Equal(got, m) {
				t.Fatalf("got %d bytes for %d: %v", len(got), len(m), err)
			}
		}
		if closer == "caller" {
			p.Close()
		} else if err := p.Send([]byte("close")); err != nil {
			t.Fatal(err)
		}
		if _, err := p.Recv(); err == nil || <-served != 1 {
			t.Errorf("the %s has closed the pipe, and Recv returns %v", closer, err)
		}
	}
}
