package node

import "github.com/walle-log/walle/replication"

// slot is the place of a machine in its shard: its deadline, and whether shard.followUp has to look at it. A zero slot
// has no deadline.
type slot struct {
	replica *replica // exactly one of the two is set
	writer  *Writer

	deadline replication.Time // while it is in the heap
	index    int              // place in the heap of deadlines, from 1; 0: not in it
	touched  bool             // the next followUp publishes its state, and sets its deadline
	unticked bool             // stepped since the last check whether it is due
}

func (s *slot) queued() bool { return s.index > 0 }

// due is when the machine needs its next Tick.
func (s *slot) due() replication.Time {
	if s.replica != nil {
		return s.replica.due()
	}
	return s.writer.due()
}
