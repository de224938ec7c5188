package claiming

import (
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// keptPlace is the place in line of the session's last CLAIM, if that has failed. A program that wants to notice a frozen
// node waits in many short statements, as package client does. It would starve if each of them began at the end of the line.
type keptPlace struct {
	stream replication.StreamID
	place  *engine.Place
	until  time.Time
}

// take returns the place for the next claim of a stream, and forgets it.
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
