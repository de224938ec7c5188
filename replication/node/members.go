package node

import (
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// Configure announces a newer configuration of a stream to this node's replica, and to the claims that are still under
// way. A writer that already serves is told through Writer.Configure.
func (n *Node) Configure(stream replication.StreamID, config replication.Configuration) error {
	s := n.shardOf(stream)
	if !s.call(func() { s.configure(stream, config) }) {
		return n.stopCause()
	}
	return nil
}

func (s *shard) configure(stream replication.StreamID, config replication.Configuration) {
	if r := s.replicas[stream]; r != nil {
		s.step(&r.slot, replication.Configure{Config: config})
	}
	for _, w := range s.claiming[stream] {
		if w.machine.Phase() == replication.Claiming {
			s.step(&w.slot, replication.Configure{Config: config})
		}
	}
}

// Configure moves the writer to a newer configuration. The writer takes a new term, and appends wait for that. So the
// caller should first make sure that a majority of both the old and the new members knows the configuration.
func (w *Writer) Configure(config replication.Configuration) {
	w.shard.inbox.putCommand(command{writer: w, kind: commandConfigure, config: config})
}

// SetSources tells this node's replica of a stream which other nodes may have copies that are set aside.
func (n *Node) SetSources(stream replication.StreamID, nodes []replication.NodeID) error {
	s := n.shardOf(stream)
	if len(n.Aside(stream)) > 0 {
		nodes = append(slices.Clip(nodes), n.config.Self)
	}
	if !s.call(func() {
		if r := s.replicas[stream]; r != nil {
			s.step(&r.slot, replication.Sources{Nodes: nodes})
		}
	}) {
		return n.stopCause()
	}
	return nil
}

// nearnessEvery is how often a replica that gets messages is told how near the other nodes are. Each time, the
// replica tries its nearest member again. If that member hangs, a repair loses one second in ten.
const nearnessEvery = 10 * time.Second

func (s *shard) tellNearness(r *replica) {
	if near := s.node.config.Nearness(); near != nil {
		r.nearnessAt = s.now.Add(nearnessEvery)
		s.stepMachine(&r.slot, near)
	}
}
