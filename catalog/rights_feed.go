package catalog

import (
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog/rights"
)

// RightsFeed tells one listener of every change of rights, before a snapshot shows that change. Unlike Watch, it skips
// no change when the node catches up. The zero value has no listener.
type RightsFeed struct {
	listener atomic.Pointer[func(*rights.State, time.Time)]
}

// Listen sets the listener, which must not block. It gets the new rights, and the time at which the change was made.
// That time is zero if the node has installed another node's saved catalog instead of applying the changes.
func (f *RightsFeed) Listen(listener func(now *rights.State, made time.Time)) {
	f.listener.Store(&listener)
}

func (f *RightsFeed) tell(now *rights.State, made time.Time) {
	if listener := f.listener.Load(); listener != nil {
		(*listener)(now, made)
	}
}
