package enginetest

import (
	"slices"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/grpcnet"
)

// Lose makes the network lose the messages for which the function lost returns true. If that function is nil, no
// message is lost. Links stay up, and calls between nodes still work.
func (c *Cluster) Lose(lost func(replication.Envelope) bool) { c.lose.Store(&lost) }

type lossy struct {
	cluster *Cluster
	*grpcnet.Net
}

func (l lossy) Send(envelopes []replication.Envelope) {
	if lost := l.cluster.lose.Load(); lost != nil && *lost != nil {
		envelopes = slices.DeleteFunc(slices.Clone(envelopes), *lost)
	}
	l.Net.Send(envelopes)
}
