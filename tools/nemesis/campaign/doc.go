// Package campaign runs workloads on a real cluster while faults strike. A run has three parts, each of which knows
// nothing of the others:
//
//   - A [Workload] has clients, and judges what they were told.
//   - A [Fault] breaks something, and mends it. fault.go lists those of the cluster; a [Service] gets the same ones for
//     its processes, and a workload may add more.
//   - A [Schedule] decides which faults strike when, and what an [Operator] does meanwhile.
//
// [Execute] takes them through these phases:
//
//	start the cluster → Prepare → Work ───────────────────────────────────────→ Judge
//	                              the schedule → all make Progress → Recover
//
// The first violation stops the schedule, while the state that explains it is still there.
package campaign
