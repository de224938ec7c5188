// Package queue decides which entries of a stream go to which worker. It is the state of a consumer with readers =
// 'any', and has no I/O, clock, goroutine or randomness: package dispatch supplies those.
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
//	W1  An entry up to the cursor is done unless it is an Item, follows the Item of its key, or is in the agenda.
//	W2  In an ordered queue a key has at most one Item, its first unfinished entry.
//	W3  An attempt is in a record before its worker hears of it. The fold of the records is the state.
//	W4  A timeout begins when its record is committed, and again after a fold. It is never cut short.
//	W5  A receipt counts only while its delivery is InFlight. An Ack also counts from a timeout to the next delivery.
//	W6  Memory is within Limits, whatever the backlog.
//	W7  A scheduled entry becomes an Item once: when the cursor and the horizon have both passed it.
//	W8  An entry that is done or cancelled stays so in every queue that is rebuilt from this one.
//	W9  A suspect's attempt that can park it by a timeout is alone. No other such attempt joins a group of suspects.
//
// The files:
//
//	queue.go     Queue and Item                                      start here
//	intake.go    how entries become Items: the cursor, and the next entry of a key
//	delivery.go  what workers and timers do to an Item
//	suspects.go  which entries may share a process with one that kills it
//	line.go      the turns of busy keys
//	agenda.go    entries that wait for their due time; survey.go finds them again
//	control.go   what people do to entries, and what trims do; cancel.go has the cancelled ones
//	record.go    the changes as bytes, and their fold
//	rebuild.go   a queue after a takeover, a recovery or a restore
//
// The terms in those rules are defined at their types: lane, agenda, stretch, slot and Survey. The horizon is the slot
// of the last scheduled entry that was released. A record is an entry of the consumer's log that describes changes to
// the queue, and a fold replays the records. A parked entry gets no further attempt until a person intervenes. A
// suspect is an entry that may be crashing its workers, and it runs alone if no other entry shares its process.
//
// To test it: go test ./consumer/queue
package queue
