package relation

import "context"

// Poll lets one goroutine read several tails. If the context of Next has a Poll, rows that follow a stream do not
// wait: they return ErrPaused, and call Wake when it is worth asking again. The channel has room for one signal.
type Poll chan struct{}

type pollKey struct{}

// WithPoll returns a context that has p.
func WithPoll(ctx context.Context, p Poll) context.Context {
	return context.WithValue(ctx, pollKey{}, p)
}

// PollOf returns the Poll of a context, or nil.
func PollOf(ctx context.Context) Poll {
	p, _ := ctx.Value(pollKey{}).(Poll)
	return p
}

// Wake signals the reader. Any goroutine may call it.
func (p Poll) Wake() {
	select {
	case p <- struct{}{}:
	default:
	}
}
