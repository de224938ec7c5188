package explore

import (
	"reflect"
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

const stream replication.StreamID = 7

// The constant begins is the starting time of every clock. It is so late that time 0 counts as long ago.
const begins = 10 * longAgo

// soon is a delay so short that a node with its own clock does not wait for it: settle fires such a timer at once. So a
// lease of a few nanoseconds has ended before another claim can be delayed by it.
const soon = time.Microsecond

// node is a replica and its disk.
type node struct {
	now     replication.Time
	replica *replication.Replica
	durable image
	pending []replication.Write // not synced yet
	config  int                 // index of the newest configuration that it knows
}

// newNode returns a node with an empty replica, made for the first configuration that has it.
func (x *explorer) newNode(i int) *node {
	first := x.firstConfig(i)
	c := x.configs[first]
	return &node{now: begins, config: first, replica: replication.NewReplica(x.members[i], stream, c, begins), durable: image{state: replication.State{Config: c, First: 1}}}
}

// visible is the log as written, synced or not.
func (n *node) visible() image { return n.durable.after(n.pending) }

// waits reports whether the node has a write that is waiting for a sync.
func (n *node) waits() bool {
	return slices.ContainsFunc(n.pending, func(w replication.Write) bool { return !w.Lazy })
}

// step steps the replica, does what it asks for, and returns its messages.
func (n *node) step(in replication.Input) []replication.Envelope {
	var out replication.Output
	n.replica.Step(n.now, in, &out)
	n.pending = append(n.pending, out.Writes...)
	sends := out.Sends
	for _, r := range out.Reads {
		log := n.visible()
		sends = append(sends, n.step(log.read(r))...)
	}
	return sends
}

// sync makes the first k pending writes durable.
func (n *node) sync(k int) []replication.Envelope {
	seq := n.pending[k-1].Seq
	n.durable, n.pending = n.durable.after(n.pending[:k]), slices.Clone(n.pending[k:])
	return n.step(replication.Synced{Seq: seq})
}

// restart restarts the node after a crash. The first k pending writes survive that crash.
func (n *node) restart(x *explorer, i, k int) {
	n.durable, n.pending = n.durable.after(n.pending[:k]), nil
	n.config = x.firstConfig(i) // it has to hear of later ones again
	if !n.durable.used {
		n.replica = replication.NewReplica(x.members[i], stream, x.configs[n.config], n.now)
		return
	}
	l := n.durable.load()
	n.replica = replication.RestoreReplica(x.members[i], stream, *clone(&l), n.now)
}

// due reports whether the replica asks for a Tick.
func (n *node) due(within time.Duration) bool {
	return n.replica.Deadline() <= n.now.Add(within)
}

// fire lets the next timer fire.
func (n *node) fire() []replication.Envelope {
	n.now = max(n.now, n.replica.Deadline())
	return n.step(replication.Tick{})
}

// settle lets the timers fire that are due soon, and then sets the clock back to the constant begins, shifting the
// replica's stored times with it. So states that differ only in time become the same.
func (n *node) settle() (sends []replication.Envelope, f *Failure) {
	for range spins {
		if !n.due(soon) {
			d := n.now - begins
			n.now = begins
			shift(reflect.ValueOf(n.replica).Elem(), d, begins)
			return sends, nil
		}
		sends = append(sends, n.fire()...)
	}
	return nil, failed(CheckRest, "the replica still asks for a tick after %d", spins)
}

// spins is how many Ticks a machine may ask for at one time.
const spins = 20
