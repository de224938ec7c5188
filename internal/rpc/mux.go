package rpc

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

var (
	// ErrStarting means that the part of the node that answers a method does not run yet.
	ErrStarting = errors.New("this node is starting")
	// ErrUnsupported means that the node does not know a method, or cannot decode the request.
	ErrUnsupported = errors.New("the call is not supported")
)

// Mux holds the handlers of one node. The zero value has none. Any goroutine may call its methods.
type Mux struct {
	handlers sync.Map // from the name of a method to its handler
}

type handler = func(ctx context.Context, request []byte) ([]byte, error)

// HandleBytes sets or replaces the handler of a declared method with a handler that works on raw bytes. A test can use
// it to disturb the calls of another package. All other code uses Method.Handle.
func (m *Mux) HandleBytes(method string, serve func(ctx context.Context, request []byte) ([]byte, error)) {
	if _, known := declared[method]; !known {
		panic(fmt.Sprintf("rpc: method %q is not declared", method))
	}
	m.handlers.Store(method, serve)
}

// Serve answers a call.
func (m *Mux) Serve(ctx context.Context, method string, request []byte) ([]byte, error) {
	if serve, ok := m.handlers.Load(method); ok {
		return serve.(handler)(ctx, request)
	}
	if _, known := declared[method]; known {
		return nil, ErrStarting
	}
	return nil, fmt.Errorf("%w: method %q with %d bytes", ErrUnsupported, method, len(request))
}
