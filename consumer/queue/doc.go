// Package queue decides which entries of a stream go to which worker. It is the state of a consumer with
// readers = 'any', and has no I/O, clock, goroutine or chance: package dispatch supplies those.
//
// A cursor moves over the stream as workers ask for entries. An entry that it passes becomes an Item, unless an earlier
// entry of its key is unfinished. Finished entries take no memory, and neither does the backlog:
//
//	entry     1  2  3  4  5  6  7  8  9 …
//	key       a  b  a  c  b  c  b  a  d
//	          ✓  ●  ✓  ✓  ·  ●  ·             ✓ done   ● an Item   · behind the Item of its key
//	 position ┘                 └ cursor
//
//	          ┌──── Delayed ◄───┐ Retry, or the timeout
//	          ▼                 │
//	Admit ► Ready ─ Receive ► InFlight ─ Ack ► done: the key's next entry is Ready, perhaps after Seeking
//	          ▲                 │               ▲
//	          └──── Parked ◄────┘ the last      │ Skip
//	        Unpark    └────────── attempt ──────┘
//
// The rules, which server/sim checks and docs/internals/workers.md explains:
//
//	W1  An entry up to the cursor is done unless it is an Item, or follows the Item of its key.
//	W2  In an ordered queue a key has at most one Item, its first unfinished entry.
//	W3  An attempt is in a record before its worker hears of it. The fold of the records is the state.
//	W4  A timeout begins when its record is committed, and again after a fold. It is never cut short.
//	W5  A receipt counts only while its delivery is InFlight.
//	W6  Memory is within Limits, whatever the backlog.
//
// The files:
//
//	queue.go     Queue and Item                                      start here
//	intake.go    how entries become Items: the cursor, and the next entry of a key
//	delivery.go  what workers and timers do to an Item
//	record.go    the changes as bytes, and their fold
package queue
