package claiming

import (
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// keptPlace is the position in the queue of waiting claims that the session's last CLAIM had, if that CLAIM failed. To
// notice a frozen node, a program such as package client waits with many short CLAIM statements instead of one long
// one. The program would starve if each statement started at the end of the queue.
type keptPlace struct {
	stream replication.StreamID
	place  *engine.Place
	until  time.Time
}

// take returns the place for the next claim of a stream, and clears k.
func (k *keptPlace) take(stream replication.StreamID) *engine.Place {
	kept := *k
	*k = keptPlace{}
	if kept.stream == stream && time.Now().Before(kept.until) {
		return kept.place
	}
	return new(engine.Place)
}

func (k *keptPlace) keep(stream replication.StreamID, place *engine.Place) {
	*k = keptPlace{stream: stream, place: place, until: time.Now().Add(replication.TicketGrace)}
}
