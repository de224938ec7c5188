package grpcnet

import (
	"context"
	"fmt"

	"github.com/walle-log/walle/replication"
	"google.golang.org/grpc"
)

// Pipe carries messages between two nodes, in both directions. Unlike a lane it loses none: each direction delivers a
// prefix of what was sent, in order, and then the pipe breaks. One goroutine at a time may call Send, and one at a
// time may call Recv. Any goroutine may call Close.
type Pipe interface {
	// Send blocks while the other side is slow. The caller must not change the message afterwards.
	Send(message []byte) error
	// Recv returns the next message, which the caller may keep.
	Recv() ([]byte, error)
	// Close breaks the pipe. Messages that are on their way may be lost.
	Close()
}

// Pipe opens a pipe to a peer, which passes it to Handlers.Pipe. The pipe breaks when ctx ends.
func (n *Net) Pipe(ctx context.Context, to replication.NodeID) (Pipe, error) {
	p := n.peer(to)
	if p == nil {
		return nil, fmt.Errorf("pipe to %v: no such peer", to)
	}
	conn, err := p.conn(ctx, forPipes)
	if err != nil {
		return nil, fmt.Errorf("pipe to %v: %w", to, err)
	}
	ctx, cancel := context.WithCancel(ctx)
	s, err := conn.NewStream(n.withHandshake(ctx, to), bothWays, methodPipe)
	if err != nil {
		err = callError(ctx, err)
		cancel()
		return nil, fmt.Errorf("pipe to %v: %w", to, err)
	}
	return &pipe{stream: s, cancel: cancel}, nil
}

// servePipe answers Pipe. A Recv of the handler is interrupted only when servePipe returns, so the handler runs in a
// goroutine of its own.
func (n *Net) servePipe(s grpc.ServerStream) error {
	p, _, err := n.admit(s.Context())
	if err != nil {
		return err
	}
	ctx, cancel := n.untilClose(s.Context())
	defer cancel()
	n.running.Go(func() {
		defer cancel()
		n.handlers.Pipe(p.ID, &pipe{stream: s, cancel: cancel})
	})
	<-ctx.Done()
	return nil
}

type pipe struct {
	stream stream
	cancel context.CancelFunc
}

func (p *pipe) Send(message []byte) error { return p.stream.SendMsg(&answer{message}) }
func (p *pipe) Close()                    { p.cancel() }

func (p *pipe) Recv() ([]byte, error) {
	var a answer
	err := p.stream.RecvMsg(&a)
	return a.body, err
}
