// Package journal is the store's redo log: a sequence of numbered records in two files that are used in turn. It does
// not know what the records mean.
//
//	segment 7, file 1   | frame | frame | frame | rest of segment 5 …
//	segment 8, file 0   | frame | frame | torn  | rest of segment 6 …
//
// Append adds a record in memory. Sync writes all such records as one frame, and syncs it. Rotate begins the next
// segment in the other file, and returns its Start. The caller then makes a checkpoint: it saves the effect of all
// earlier records elsewhere, together with that Start. After a crash, it passes the saved Start to Check and Replay.
//
// # Rules
//
//	J1  A frame begins on a new page, so synced bytes are never written again while they are needed.
//	J2  A frame is written only after the one before it is synced. So a crash can tear only the last frame, and any
//	    frame behind a broken one proves that the broken one is damaged.
//	J3  A frame counts only in its own segment and journal. The rest of a reused file never passes for records,
//	    nor does a frame that a user has stored as data.
//	J4  A file is reused only after a checkpoint has made its records unnecessary: the caller saves each Start
//	    before it calls Rotate again.
//	J5  After a restart, records go into a segment that was never written, so a torn frame cannot be completed.
//	J6  The first error of a write or sync is final.
//	J7  A Wipe writes only to the file that the next Rotate may reuse, and never during a checkpoint.
//
// Nothing in the files proves that their last frame was synced. So the caller can store the value of Synced elsewhere
// from time to time, and Check then fails if any record below that value is missing.
//
// To test it: go test ./engine/store/journal
package journal
