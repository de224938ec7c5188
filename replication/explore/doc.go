// Package explore visits every state that the protocol can reach in a small world. (Package sim
// visits some of the states of a large one.) Within the bounds of a [Scope], it tries all
// orders in which messages may arrive, get lost or arrive again, all points at which a node may
// crash, and all moments at which a timer may fire.
//
// It runs the real state machines, [replication.Replica] and [replication.Writer], not a model of them. A world
// consists of parts and of the messages under way. The parts are the nodes (replica and disk), the claims (writers),
// and a record of facts that can't change any more. Machines are pure functions of their state and input. So each state
// of a part is stored once (parts.go), and the effect of an input on it is computed once and then looked up (local.go).
// A world is then a few numbers, and its successors are found without running a machine.
//
// # Worlds that need not be visited
//
//   - A message stays under way when it is delivered, and none is dropped. If it is never
//     delivered again, it was lost; if it is, it was duplicated. So the network loses,
//     duplicates, delays and reorders without a limit.
//   - So a world with more messages under way can do everything that the same world with fewer messages can do. If
//     the first world was found, the second is not visited (visited.go). For the same reason, answers that a node
//     gives without changing its state are sent at once (echo).
//   - A node restarts at the moment of its crash: a node that is down is like one that gets no
//     messages. A dead writer is like one that is not stepped any more.
//   - Messages to a claim that has ended are dropped, because it takes no input. For the same reason, all states of a
//     claim that ended in the same way count as one.
//   - Claims that differ only in their number begin in the order of their numbers.
//   - The numbers of finished writes and reads do not count (counters.go).
//
// Worlds that differ only by a permutation of the replicas are not merged. A writer that can
// choose between equal logs reads the first one, so these worlds are different.
//
// # What a scope does not test
//
// Besides its bounds, a scope has these limits: a disk answers reads at once and does not fail;
// a writer that asks for a Tick now gets it before its next input; proposals have no deadline;
// and with Lags 0, a write is synced before anything else happens to its node.
//
// # Time
//
// If each machine has its own clock, the clock stands still until one of the machine's timers
// fires, and then shows the time of that timer. Whatever the real clocks do, the order in which
// the timers fire is one of those tried. Everything but leases must work in any of these orders. The times of a replica
// are stored relative to its clock, in microseconds. In such a scope, a lease is shorter than a microsecond, so it has
// ended as soon as another claim waits for it.
//
// If all machines share a clock, time moves in ticks, and timers fire at any time after they
// are due. Leases are checked too.
//
// To test it: go test ./replication/explore
package explore
