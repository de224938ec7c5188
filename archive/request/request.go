// Package request counts the requests to an object store, which are what its owner pays for.
//
// Only a store knows how many requests an operation takes: a listing has pages, and a failed request is repeated. So
// the store calls Count, which reports the request to the counter in the context.
//
// To test it: go test ./archive/...
package request

import "context"

// Kind is what a request does.
type Kind uint8

const (
	Get Kind = iota
	Put
	List
	Remove
)

type counterKey struct{}

// WithCounter returns a context whose requests are reported to count, which must not block.
func WithCounter(ctx context.Context, count func(Kind)) context.Context {
	return context.WithValue(ctx, counterKey{}, count)
}

// Count says that a request is about to be sent.
func Count(ctx context.Context, kind Kind) {
	if count, ok := ctx.Value(counterKey{}).(func(Kind)); ok {
		count(kind)
	}
}
