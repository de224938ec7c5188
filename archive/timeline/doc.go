// Package timeline decides which history of a cluster may do what in an archive. It has no I/O and no clock.
//
// A cluster that is started from snapshots of the disks has the original's identity, and nothing on those disks
// says that it is a copy. So every cluster begins a new timeline after a start of all its nodes, a recovery of its
// catalog, an adoption and a move of its archive. Records carry their timeline in their names, and objects are
// named by their content. Two histories therefore never overwrite each other, and writing needs no wait.
//
//	0 ─────── A ───┬─────────── B ──────▶   the original, after two starts
//	               └── C ───▶               a clone, or the original after a rollback
//
// A fork is the point at which a timeline branches off its parent. The Line of C is timeline 0, the records of A up to
// the fork, and C. Its rivals, the histories that differ from it, are B and the later records of A. A timeline is
// adopted once it has taken the archive over from its ancestors. A site is where a node runs: see Site.
//
//	T1  A timeline is in the catalog, and then in the archive, before anything is written to it.
//	T2  Only an adopted timeline without a rival deletes objects, or the records of its ancestors.
//	T3  A timeline is adopted without an operator only if a node is exactly at its registered site, and it has no rival.
//	T4  A cluster only reads if no node is at its site, or if another cluster has adopted the archive from it.
//	T5  A recovery or a restore follows the only way in which the history has gone on. At a fork, an operator chooses.
//
//	tree.go      the timelines of an archive, and the names of their files
//	line.go      which records belong to a timeline
//	standing.go  what a cluster may do (T2 to T4)
//	follow.go    where a history ends (T5)
//
// To test it: go test ./archive/timeline
package timeline
