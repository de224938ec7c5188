package catalog

import (
	"context"
	"sync"

	"github.com/walle-log/walle/catalog/rights"
)

// rightsQueue lets one change of rights run at a time on this node, because concurrent changes would conflict and
// have to be repeated. Roles take turns: however many sessions one role has, another role waits for at most one of
// that role's statements.
type rightsQueue struct {
	running chan struct{} // holds a token while a change runs
	// next maps each rights.OID to a channel that holds a token while a change by that role is running or is next in
	// line.
	next sync.Map
}

// enter waits for the turn of a role; ok is false if ctx ends first.
func (q *rightsQueue) enter(ctx context.Context, by rights.OID) (leave func(), ok bool) {
	stored, _ := q.next.LoadOrStore(by, make(chan struct{}, 1))
	own := stored.(chan struct{})
	select {
	case own <- struct{}{}:
	case <-ctx.Done():
		return nil, false
	}
	select {
	case q.running <- struct{}{}:
		return func() { <-q.running; <-own }, true
	case <-ctx.Done():
		<-own
		return nil, false
	}
}
