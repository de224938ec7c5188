package grpcnet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/walle-log/walle/replication"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// ErrNotSent is in the chain of an error of Call, Scan or Hello when the other node surely did
// nothing: it could not be reached, or it refused this node. An error with neither ErrNotSent
// nor an *Error means that the outcome of the call is unknown.
var ErrNotSent = errors.New("not sent")

// notSent adds ErrNotSent to the chain of err.
func notSent(err error) error { return fmt.Errorf("%w: %w", ErrNotSent, err) }

// ErrAbsent is in the chain of an error of Call if the last attempt to connect failed before its timeout. That means
// that the other node's machine refuses connections, its name does not resolve, there is no route to it, or a
// different node answers there. A node that hangs, or whose packets are lost, is not absent.
var ErrAbsent = errors.New("the node is not running")

// Error is a handler's error, as the caller on another node receives it. If the handler's error has an *Error in its
// chain, the caller gets that *Error. Otherwise it gets only the text.
type Error struct {
	Code    uint64 // defined by the handlers, 0 if there is none
	Message string
	Body    []byte // details, in an encoding defined by the handlers
}

func (e *Error) Error() string { return e.Message }

func (e *Error) code(c *coder) {
	uvarint(c, &e.Code)
	text(c, &e.Message)
	payload(c, &e.Body)
}

func (e *Error) size() int { return 32 + len(e.Message) + len(e.Body) }

const errorKey = "walle-error-bin"

// maxError limits the text and the body of an error, because they travel in headers.
const maxError = 8 << 10

// request is a call of a method; answer is its result.
type request struct {
	method string
	body   []byte
}

func (r *request) code(c *coder) {
	text(c, &r.method)
	payload(c, &r.body)
}

func (r *request) size() int { return 32 + len(r.method) + len(r.body) }

type answer struct{ body []byte }

func (a *answer) code(c *coder) { payload(c, &a.body) }
func (a *answer) size() int     { return 16 + len(a.body) }

// Call calls a method on the given node, and returns what its handler returned. An *Error in the chain comes from the
// handler; see also ErrNotSent. Neither side may change a body afterwards.
func (n *Net) Call(ctx context.Context, to replication.NodeID, method string, body []byte) ([]byte, error) {
	answer, err := n.call(ctx, to, method, body)
	if err != nil {
		awaitDeadline(ctx)
		if err == context.Canceled && context.Cause(ctx) == context.DeadlineExceeded { // see progress.WithTimeout
			err = context.DeadlineExceeded
		}
		if p := n.peer(to); p != nil && p.status().Absent {
			err = absentError{err}
		}
		return nil, fmt.Errorf("call %q of %v: %w", method, to, err)
	}
	return answer, nil
}

// absentError adds ErrAbsent to the chain of an error, and keeps its text.
type absentError struct{ error }

func (e absentError) Unwrap() []error { return []error{e.error, ErrAbsent} }

func (n *Net) call(ctx context.Context, to replication.NodeID, method string, body []byte) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, err := n.ask(ctx, to, methodCall, &request{method, body})
	if err != nil {
		return nil, err
	}
	var reply rawMessage
	if err := receiveReply(ctx, s, &reply); err != nil {
		return nil, answerError(ctx, s, err)
	}
	var a answer
	err = decode(reply.bytes, &a)
	return a.body, err
}

// awaitDeadline waits for ctx to end if its deadline has passed. gRPC and the other node use
// their own clocks, and may stop before ctx's timer fires. Without the wait, the caller would
// take its own timeout for a failure of the other node.
func awaitDeadline(ctx context.Context) {
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		<-ctx.Done()
	}
}

// ask opens a stream to a peer, with the handshake, and sends one request.
func (n *Net) ask(ctx context.Context, to replication.NodeID, method string, req layout) (grpc.ClientStream, error) {
	p := n.peer(to)
	if p == nil {
		return nil, fmt.Errorf("%w: no such peer", ErrNotSent)
	}
	use := forCalls
	if method == methodScan {
		use = forScans
	}
	conn, err := p.conn(ctx, use)
	if err != nil {
		return nil, notSent(err)
	}
	return open(n.withHandshake(ctx, to), conn, method, req)
}

func open(ctx context.Context, conn grpc.ClientConnInterface, method string, req layout) (grpc.ClientStream, error) {
	s, err := conn.NewStream(ctx, bothWays, method)
	if err != nil {
		return nil, notSent(callError(ctx, err))
	}
	if err := s.SendMsg(req); err != nil && err != io.EOF { // after io.EOF, RecvMsg returns the reason
		return nil, err
	}
	return s, s.CloseSend()
}

// answerError returns an error that says why no answer came on s. It needs the trailer, so s must have ended.
func answerError(ctx context.Context, s grpc.ClientStream, err error) error {
	if values := s.Trailer().Get(errorKey); len(values) == 1 {
		e := new(Error)
		if bad := decode([]byte(values[0]), e); bad != nil {
			return bad
		}
		return e
	}
	if err = callError(ctx, err); errors.Is(err, errNotAdmitted) {
		return notSent(err)
	}
	return err
}

// callError is like streamError, for a caller that can cancel ctx. gRPC uses the same code for a cancelled call as
// for a connection that this node has closed, so callError checks ctx.
func callError(ctx context.Context, err error) error {
	if status.Code(err) == codes.Canceled && ctx.Err() != nil {
		return context.Canceled
	}
	return streamError(err)
}

// serveCall answers Call.
func (n *Net) serveCall(s grpc.ServerStream) error {
	p, _, err := n.admit(s.Context())
	if err != nil {
		return err
	}
	var r request
	if err := s.RecvMsg(&r); err != nil {
		return err
	}
	if r.method == noMethod {
		_ = s.SetHeader(n.handshakeFor(p.ID).header()) // it fails only if headers were sent before
		return s.SendMsg(new(answer))
	}
	if r.method == referralMethod {
		return sendReply(s, encode(&answer{n.refer(s.Context(), r.body)}))
	}
	ctx, stop := n.untilClose(s.Context())
	defer stop()
	body, err := n.handlers.Call(ctx, p.ID, r.method, r.body)
	if err != nil {
		return handlerError(s, err)
	}
	return sendReply(s, encode(&answer{body}))
}

// untilClose returns a context that ends with ctx, or at Close.
func (n *Net) untilClose(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(n.ctx, cancel)
	return ctx, func() { stop(); cancel() }
}

// handlerError ends s with the error of a handler.
func handlerError(s grpc.ServerStream, err error) error {
	var e *Error
	if !errors.As(err, &e) {
		if over := s.Context().Err(); over != nil { // the caller no longer waits, or its time is over
			return status.FromContextError(over).Err()
		}
		e = &Error{Message: err.Error()}
	}
	sent := Error{Code: e.Code, Message: e.Message[:min(len(e.Message), maxError)], Body: e.Body}
	if len(sent.Body) > maxError {
		sent.Body = nil
	}
	s.SetTrailer(metadata.Pairs(errorKey, string(encode(&sent))))
	return status.Error(codes.Aborted, "the handler failed")
}
