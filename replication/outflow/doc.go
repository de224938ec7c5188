// Package outflow decides what a node sends next on a link to another node, so that a slow link delays only the
// streams that fill it. It is pure, like package replication: the real transport and the simulators use the same code.
//
//		Put ─┬─ control: messages without entries ──────────────────────┬─► Take ─► one frame
//		     └─ a flow for each claim of a stream ─► in turns ─► window ─┘            │
//		                                                          ▲                   ▼
//		                                                          └── Confirm ◄── the other node
//
//	 1. Only a window of bytes is on its way: about as much as the link carries in 50 ms and two round trips
//	    (window.go). The rest waits here, where it can be overtaken, and not in the buffers of sockets and proxies.
//	 2. Flows take turns, and a message that is too large for a turn travels in pieces (flow.go). Messages keep their
//	    order within a flow, except for those that are valid in any order.
//	 3. While a flow waits and the link moves, the machine that waits for the flow is sent replication.Underway. So its
//	    timeouts measure progress.
//	 4. Entries that the receiver would refuse, or has been sent already, are dropped.
//
// Nothing here is needed for safety: the protocol allows a transport to lose and reorder any message.
//
// To test it: go test ./replication/outflow
package outflow
