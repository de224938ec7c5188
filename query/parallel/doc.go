// Package parallel lets several goroutines read, decode and filter the entries of one scan.
//
// Ids are dense, so the entries ahead of a scan can be cut into parts without looking at them:
//
//	returned | part 1 | part 2 | part 3 | part 4 | not scheduled yet
//	         ^   done    worker   session  waiting
//	         the source
//
// Three rules give a statement the same results and errors as without workers:
//
//  1. Parts are returned in order. Everything above the scan runs on the session's goroutine, and sees the same rows in
//     the same order as without workers. So sums of floats and ties in a sort come out the same.
//  2. A part either succeeds as a whole or is thrown away, with all later parts. The source then reads these entries
//     itself. So only the source deals with damage, trims, other members and the archive, and every error is raised
//     by the ordinary path, after the same rows.
//  3. The session never waits for a free worker: it reads the parts that no worker has taken.
//
// Start at Scan. A crew is the set of workers of a scan, from its start until the source has to read by itself again.
// It needs a spare turn for each worker, and borrows the memory of its parts (memory.Loan).
//
// A part is a range of consecutive entries. The source is the ordinary sequential scan. A spare turn is the right to
// use an idle processor (package turn).
//
// To test it: go test ./query/parallel
package parallel
