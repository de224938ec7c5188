package engine

import (
	"errors"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// A copy may be in the place of the replica that a node should have: a void one, or that of a survivor that has to
// give up archived entries. Making room takes as long as reading the copy, so it happens in the background.

// afterMove reports whether a copy of a stream is making room. If so, it sets the replica to host afterwards; nil is none.
func (e *Engine) afterMove(id replication.StreamID, want *hosting) (moving bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if _, moving = e.vacating[id]; moving {
		e.vacating[id] = want
	}
	return moving
}

// moveAgain is the longest pause after a copy could not make room. The first are short, as its stream may need the replica.
const moveAgain = 10 * time.Second

// vacate begins to make room for a replica, and hosts it afterwards. The caller has the stream's turn.
func (e *Engine) vacate(id replication.StreamID, want hosting) {
	if e.afterMove(id, &want) {
		return
	}
	e.mu.Lock()
	e.vacating[id] = &want
	e.mu.Unlock()
	e.moves.Go(func() {
		delay := backoff.Delay{Min: moveAgain / 20, Max: moveAgain}
		for !e.tryVacate(id) {
			select {
			case <-time.After(delay.Next()):
			case <-e.closing.Done():
				return
			}
		}
	})
}

// tryVacate reports whether the work is over: it has succeeded, or the replica is not wanted any more.
func (e *Engine) tryVacate(id replication.StreamID) (over bool) {
	var join Join
	e.mu.Lock()
	if want := e.vacating[id]; want != nil {
		join = want.join
	}
	e.mu.Unlock()
	err := e.Tiers.secure(id, join)
	defer e.Upkeep.Lock(id)()
	if err == nil {
		err = e.node.MoveVoid(id)
	}
	e.mu.Lock()
	want := e.vacating[id]
	if over = want == nil || err == nil && want.join == join; over { // another recovery may have changed it
		delete(e.vacating, id)
	}
	e.mu.Unlock()
	if over || errors.Is(err, errStarting) {
		e.Blocked.Set(id, nil)
	} else {
		e.Blocked.Set(id, err)
	}
	if over && want != nil {
		err = e.host(id, *want)
	}
	if err != nil && e.closing.Err() == nil {
		e.cfg.Logger.Warn("this node cannot make its replica of a stream", "stream", id, "reason", err)
	}
	return over
}
