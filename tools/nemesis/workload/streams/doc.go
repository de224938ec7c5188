// Package streams has the workloads that use a cluster through plain SQL, in every way there is, and record each answer
// for package history.
//
//	workload    its clients
//	Writers     programs that claim and append (program.go, append.go, belief.go), a relay, and readers
//	Large       the same with groups of megabytes
//	Dormant     one program that fills a stream before the first fault
//	Shared      publishers, competitors for a consumer, and the workers of a queue
//	Retention   attendants of streams whose entries expire; it adds the fault named backlog
//	Names       clerks that create, rename and drop streams
//
// To test it: go test -run . ./tools/nemesis/...
package streams
