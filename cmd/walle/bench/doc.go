// Package bench is the command walle bench. It puts loads on a cluster, and measures
// latency and throughput.
//
//	bench     flags, the order of the steps, and what remains after an interrupt
//	params    the parameters of loads, and specs such as window:size=100
//	load      the loads by name; their code is in load_*.go, a file for each group
//	site      the cluster under load: sessions, and streams that are dropped at the end
//	demo      a temporary cluster, one process for each node; usage: its processor time and memory
//	archive   the demo's object store, and streams for the archive loads
//	probe     the latency of the disk and of loopback without a cluster
//	pipe      operations in flight on one session, at a fixed rate if there is one
//	recorder  latencies: an HdrHistogram of all operations, and one for each second
//	slowest   the slowest operations, and when they were due
//	runner    one load, from its preparation to its result
//	pairs     a load on several programs in turns, and the ratios of their results
//	report    results as text and JSON; plot: as a picture
//
// The benchmark measures latency as a client sees it, and uses little processor time
// itself: it encodes the frames of many operations into one buffer, and reads answers
// without decoding them. The processor time that it still uses is measured, and reported
// next to that of the nodes.
//
// An open loop sends at a fixed rate, and a closed loop sends when an earlier operation has ended. In an open loop,
// latency is counted from the moment when the operation was due, not from when it was sent: an operation that waits
// behind a slow one is slow, too. A closed loop has no such moment. It sends less while the cluster is slow, and so
// measures those periods less often. The load named open exists for this reason.
//
// To test it: go test ./cmd/walle/bench
package bench
