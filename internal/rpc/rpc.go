// Package rpc defines the calls between nodes that are not part of the replication protocol. A call is the name of
// a method and a request, and returns an answer or an error. replication/grpcnet carries the bytes.
//
//	methods.go   the table of all methods, with their formats; start here
//	Mux          passes a call to the part of the node that has registered for its method
//	CallWords    calls a method whose answer is a list of numbers; Encode and Decode convert such lists
//	CallJSON     calls a method that uses JSON; JSON makes its handler
//
// A cluster runs two releases during an upgrade. So a method keeps its name and its formats, a JSON field keeps
// its name, and the caller of a new method must expect an older node to refuse it.
//
// To test it: go test ./internal/rpc
package rpc

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
)

// Handler answers a request.
type Handler func(ctx context.Context, request []byte) ([]byte, error)

var (
	// ErrStarting means that the part of the node that answers a method does not run yet.
	ErrStarting = errors.New("this node is starting")
	// ErrUnsupported means that the node does not know a method, or a request of that size.
	ErrUnsupported = errors.New("the call is not supported")
)

// Mux holds the handlers of one node. The zero value has none. Any goroutine may call its methods.
type Mux struct {
	handlers sync.Map // of method to Handler
}

// Handle sets or replaces the handler of a method.
func (m *Mux) Handle(method string, h Handler) { m.handlers.Store(method, h) }

// Serve answers a call.
func (m *Mux) Serve(ctx context.Context, method string, request []byte) ([]byte, error) {
	if sizes, known := requests[method]; !known || !sizes.has(len(request)) {
		return nil, fmt.Errorf("%w: method %q with %d bytes", ErrUnsupported, method, len(request))
	}
	h, ok := m.handlers.Load(method)
	if !ok {
		return nil, ErrStarting
	}
	return h.(Handler)(ctx, request)
}

// Peers calls other nodes, which have ids of type Node.
type Peers[Node any] interface {
	Call(ctx context.Context, to Node, method string, request []byte) ([]byte, error)
}

const wordSize = 8

// Encode returns the bytes of some words.
func Encode[T ~uint64](words ...T) []byte {
	b := make([]byte, 0, wordSize*len(words))
	for _, w := range words {
		b = binary.BigEndian.AppendUint64(b, uint64(w))
	}
	return b
}

// Decode returns the whole words at the beginning of b.
func Decode[T ~uint64](b []byte) []T {
	words := make([]T, len(b)/wordSize)
	for i := range words {
		words[i] = T(binary.BigEndian.Uint64(b[wordSize*i:]))
	}
	return words
}

// CallWords calls a method whose answer must have n words.
func CallWords[Node any](
	ctx context.Context, peers Peers[Node], to Node, method string, request []byte, n int,
) ([]uint64, error) {
	answer, err := peers.Call(ctx, to, method, request)
	if err != nil {
		return nil, err
	}
	if len(answer) != wordSize*n {
		return nil, fmt.Errorf("node %v answered %s with %d bytes instead of %d", to, method, len(answer), wordSize*n)
	}
	return Decode[uint64](answer), nil
}

// CallWord calls a method that answers with one word. It returns 0 if the call fails.
func CallWord[Node any](ctx context.Context, peers Peers[Node], to Node, method string, request []byte) uint64 {
	answer, err := CallWords(ctx, peers, to, method, request, 1)
	if err != nil {
		return 0
	}
	return answer[0]
}

// CallJSON calls a method that uses JSON. A nil request is sent as no bytes.
func CallJSON[Answer, Node any](
	ctx context.Context, peers Peers[Node], to Node, method string, request any,
) (answer Answer, err error) {
	var body []byte
	if request != nil {
		if body, err = json.Marshal(request); err != nil {
			return answer, err
		}
	}
	if body, err = peers.Call(ctx, to, method, body); err != nil {
		return answer, err
	}
	err = json.Unmarshal(body, &answer)
	return answer, err
}

// NoAnswer returns the handler of a method whose answer is empty.
func NoAnswer(serve func(context.Context, []byte) error) Handler {
	return func(ctx context.Context, request []byte) ([]byte, error) { return nil, serve(ctx, request) }
}

// JSON returns the handler of a method whose request and answer are JSON.
func JSON[Request, Answer any](answer func(context.Context, Request) Answer) Handler {
	return func(ctx context.Context, body []byte) ([]byte, error) {
		var request Request
		if err := json.Unmarshal(body, &request); err != nil {
			return nil, fmt.Errorf("read a request: %w", err)
		}
		return json.Marshal(answer(ctx, request))
	}
}
