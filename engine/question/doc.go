// Package question asks the members of a stream where the stream ends, cheaply enough to do so for every read. It
// sends the questions and counts the answers. engine/ends.go has what a read does with them. Concurrent readers share
// a question:
//
//	reader 1  ├─ question 1 ─┤
//	reader 2      ├ waits ───┼─ question 2 ─┤
//	reader 3          ├──────┼─ question 2 ─┤
//
// The rules, which docs/internals/reads.md explains:
//
//	Q1  A reader shares only a question that has not left yet. An answer to an earlier one may be older than an append
//	    that was acknowledged before the reader began.
//	Q2  Questions about streams with the same members leave together, when a majority has answered the previous ones or
//	    those are overdue. So streams whose members are slow or down delay no others.
//	Q3  All near members are asked at once, and the first majority is enough. Members in other regions are asked if the
//	    near ones are too few, or overdue. If this node and the writer's are a majority, the others are asked only if the
//	    writer's node is overdue, owes an earlier answer, or leaves the result open.
//	Q4  A replica does not count if it has promised a term with newer members, or is left over from before a recovery.
//
// Start at Asker.Ask in asker.go. tally.go says what the answers prove.
//
// To test it: go test ./engine/question ./engine
package question
