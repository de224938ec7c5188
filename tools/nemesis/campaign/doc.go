// Package campaign runs workloads on a real cluster while faults strike. A run has three parts, each of which knows
// nothing of the others:
//
//   - A [Workload] has clients, and judges what they were told.
//   - A [Fault] breaks something, and mends it. fault.go lists the cluster's faults; a [Service] gets the same ones for
//     its processes, and a workload may add more.
//   - A [Schedule] decides which faults strike when, and what an [Operator] does meanwhile.
//
// [Execute] takes them through these phases:
//
//	start the cluster → Prepare → Work ───────────────────────────────────────→ Judge
//	                              the schedule → all make Progress → Recover
//
// The first violation stops the schedule, while the state that explains it is still there.
//
// A violation is a broken promise of WALLE. A lane is a group of faults of which only one is in effect at a time. A
// storm is a period in which all lanes inject faults at once. A planted fault is a bug that a run adds on purpose, to
// test that its checks notice it.
//
// To test it, with real clusters: go test -run . ./tools/nemesis/...
package campaign
