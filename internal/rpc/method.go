package rpc

import (
	"context"
	"fmt"
	"maps"
)

const (
	// MaxStreams is how many streams a request for sizes or commits may name.
	MaxStreams = 8192
	// MaxChange limits a change of the catalog, in bytes. A GRANT on 100,000 streams has less than 1 MiB.
	MaxChange = 8 << 20
)

// Method is one kind of call between nodes. Any goroutine may use it.
type Method[Request, Answer any] struct {
	name    string
	request Format[Request]
	answer  Format[Answer]
}

// Declare returns a method with the given name on the wire. Call it only to initialize a package-level variable. It
// panics if the name is taken.
func Declare[Request, Answer any](name string, request Format[Request], answer Format[Answer]) Method[Request, Answer] {
	if _, taken := declared[name]; taken {
		panic(fmt.Sprintf("rpc: method %q is declared twice", name))
	}
	declared[name] = Formats{Request: request.recode, Answer: answer.recode}
	return Method[Request, Answer]{name, request, answer}
}

// declared has all methods of the program, by name. It lets a Mux tell a method that this release does not know from
// one whose handler does not run yet. It does not change once main has begun.
var declared = make(map[string]Formats)

// Formats are the formats of a method, for code that does not know its types. Each function decodes some bytes, and
// encodes the value again.
type Formats struct {
	Request, Answer func([]byte) (value any, encoded []byte, err error)
}

// Declared returns the formats of all methods of the program, by name.
func Declared() map[string]Formats { return maps.Clone(declared) }

// Handle makes mux answer the method with serve, in place of any earlier handler. A request that cannot be decoded
// does not reach serve, and is refused with ErrUnsupported.
func (m Method[Request, Answer]) Handle(mux *Mux, serve func(context.Context, Request) (Answer, error)) {
	mux.HandleBytes(m.name, func(ctx context.Context, body []byte) ([]byte, error) {
		request, err := m.request.decode(body)
		if err != nil {
			return nil, fmt.Errorf("%w: method %q with %d bytes: %v", ErrUnsupported, m.name, len(body), err)
		}
		answer, err := serve(ctx, request)
		if err != nil {
			return nil, err
		}
		return m.answer.encode(answer)
	})
}

// Infallible adapts a handler that returns no error.
func Infallible[Request, Answer any](serve func(context.Context, Request) Answer) func(context.Context, Request) (Answer, error) {
	return func(ctx context.Context, request Request) (Answer, error) { return serve(ctx, request), nil }
}

// NoAnswer adapts a handler that returns only an error.
func NoAnswer[Request any](serve func(context.Context, Request) error) func(context.Context, Request) (None, error) {
	return func(ctx context.Context, request Request) (None, error) { return None{}, serve(ctx, request) }
}

// Peers carries the bytes of calls to other nodes, which have ids of type Node.
type Peers[Node any] interface {
	Call(ctx context.Context, to Node, method string, request []byte) ([]byte, error)
}

// PeersFunc is a function that implements Peers.
type PeersFunc[Node any] func(ctx context.Context, to Node, method string, request []byte) ([]byte, error)

// Call implements Peers.
func (f PeersFunc[Node]) Call(ctx context.Context, to Node, method string, request []byte) ([]byte, error) {
	return f(ctx, to, method, request)
}

// Call calls the method on another node. With an error, the answer is zero.
func (m Method[Request, Answer]) Call[Node any](ctx context.Context, peers Peers[Node], to Node, request Request) (Answer, error) {
	return m.Prepare(request).Call(ctx, peers, to)
}

// Prepared is a call whose request is already encoded. It can be sent to several nodes, or by another goroutine.
type Prepared[Answer any] struct {
	method  string
	request []byte
	err     error // why the request could not be encoded
	answer  Format[Answer]
}

// Prepare encodes a request. The caller may change the request afterwards, unless its format is Bytes, which does not copy.
func (m Method[Request, Answer]) Prepare(request Request) Prepared[Answer] {
	body, err := m.request.encode(request)
	return Prepared[Answer]{m.name, body, err, m.answer}
}

// Call sends the call to another node. With an error, the answer is zero.
func (p Prepared[Answer]) Call[Node any](ctx context.Context, peers Peers[Node], to Node) (answer Answer, err error) {
	if p.err != nil {
		return answer, fmt.Errorf("encode a request of %s: %w", p.method, p.err)
	}
	body, err := peers.Call(ctx, to, p.method, p.request)
	if err != nil {
		return answer, err
	}
	if answer, err = p.answer.decode(body); err != nil {
		return answer, fmt.Errorf("node %v answered %s with %d bytes: %w", to, p.method, len(body), err)
	}
	return answer, nil
}
