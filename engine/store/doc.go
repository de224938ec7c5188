// Package store keeps one node's replicas in a data directory, on Pebble. Store
// is a node.Storage. It does not decide what is committed, nor what a replica may
// write; it keeps what it is given, complete and in order.
//
// # The directory
//
//	LOCK      held while a process has the directory open
//	WALLE     the stamp: format version, node id, name, cluster; text, checksummed
//	BALLAST   only takes up space: deleted when the disk is full, so that the node can start
//	db/       Pebble's files; the journal's two; and SYNCED, which says how far the manifest and the journal were synced
//	damaged/  damaged files of Pebble that were replaced, and files with entries that could not be trusted then
//
// The server keeps other directories beside these, which hold nothing that it cannot make again: tmp/ and keys/. After a
// jump of the clocks it also has the file BACKDATED: see package clock.
//
// Open makes a new directory if there is none: see package datadir. It returns a datadir.Error if the
// directory is locked, foreign, of a newer format, or has lost its database.
//
// # Files
//
// Package format defines the keys and values: states, commits, and packs of consecutive entries.
// A flush writes the packs to blob files, and their keys to tables: see separation. States, commits and the node's
// records are in tables. So are the packs that release 0.2 has written, which are read as they are.
//
// # Durability
//
//	Apply ─┬─► journal ─► Wait writes and syncs it                                 journaled.go, package journal
//	       ├─► an append: the open pack of its stream ─full─┐                      open_packs.go
//	       └─► any other write ─────────────────────────────┴─► Pebble's memtable  fill.go
//
//	checkpoint: begin a segment of the journal, close all packs, flush             checkpoint.go
//	start:      replay the journal from the last checkpoint, and make a new one    replay.go
//
// Apply returns when its change is visible to readers. Pebble runs without its own log.
//
//	S1  One Apply is one record of the journal. After a crash it is there completely or not at all, and only if all
//	    earlier ones are there. One that was applied without sync becomes durable with the next synced one.
//	S2  The journal is written ahead. Pebble may flush at any time, and so make a part of a change durable. So the
//	    journal is synced and sealed before each write of Pebble's manifest, and no replay ends before what Pebble has.
//	S3  A change only sets and deletes, whatever was there before. So a replay gives the same result on any of the
//	    states that Pebble has had since the checkpoint, and on what an interrupted replay has left.
//	S4  A checkpoint counts only once Pebble has flushed every change before it.
//	S5  What a replay would write, the backlog, fits into the space of the ballast. A change that would take it beyond
//	    two memtables waits for a checkpoint, so only a single change can exceed that.
//
// A directory of release 0.3 has Pebble's log instead, and Open converts it: see convert.go.
//
// # When the disk fails
//
// An error of a write or sync is final. But
// parts of Pebble try again, wait without end, or end the process by a panic
// that cannot be recovered. So the store catches a failed change of any file below
// Pebble, and does not change the disk after it: see failstopFS. Every call and
// every Pending then returns the first error, Config.OnFatal is called, and Close
// returns.
//
// # When the disk is full
//
// The store keeps Config.MinFree bytes of the disk free. CheckSpace, which the node
// calls often, reports when less is left, and then the node accepts no new entries.
// Writes under way, and the small writes that must go on, use that reserve. The
// space of trimmed entries is freed (reclaimer), by compactions that may use the reserve too (compactionRoom). If a write finds no space even so, the
// disk has failed, unless it is the output of a compaction.
//
// # When data are damaged
//
// If data can be read, but differ from what was written, the disk has not failed.
// The read returns a CorruptError with the stream and the entry, and all else goes
// on. The damaged file is replaced: see salvager. An empty value in the place of a state,
// a commit or a pack stands for one that was lost: see lostValue. A bad sector is
// damage too: see sector.FS. Loading all replicas reads a damaged block once: see sector.Mismatches.
//
// # Deleted bytes
//
// A trim or a drop deletes keys. The entries stay in files until their space is needed, or until Store.Purge.
//
// # The cost of a write
//
// Each byte is written twice, to the journal and to a blob file. Compactions rewrite only keys, of about
// 12 bytes a pack. A quiet node writes its packs again to merge small files: see merger.
package store
