// Package store keeps one node's replicas in a data directory, on Pebble. Store
// is a node.Storage. It does not decide what is committed, nor what a replica may
// write; it keeps what it is given, complete and in order.
//
// # Words
//
// A pack is a run of consecutive entries of one stream that Pebble stores as one value. The journal is the store's
// own write-ahead log. A checkpoint flushes everything in the journal to Pebble's files, and the backlog is what has
// been written since the last checkpoint. To seal the journal is to record in another file how far it is synced.
//
// The reserve is the disk space that the store keeps free. The ballast is a file that the store deletes when it needs
// that file's space. Dead entries are trimmed or dropped, but still on the disk. To salvage a damaged file is to
// replace it with a copy of what can still be read.
//
// # The directory
//
//	LOCK      held while a process has the directory open
//	WALLE     the stamp: format version, node id, name, cluster; text, checksummed
//	BALLAST   only takes up space: deleted when the disk is full, so that the node can start
//	db/       Pebble's files; the journal's two; and SYNCED, which says how far the manifest and the journal were synced
//	damaged/  damaged files of Pebble that were replaced, and files with entries that could not be trusted then
//
// The server keeps two more directories beside these, tmp/ and keys/. They hold nothing that it cannot rebuild. After
// a jump of the clocks it also keeps the file BACKDATED: see package clock.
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
// An error from a write or a sync is final. But some parts of Pebble retry, wait for ever, or end the process with a
// panic that cannot be recovered. So the store catches a failed change of any file before Pebble sees it, and never
// changes the disk again: see failstopFS. Every call and every Pending then returns the first error. Config.OnFatal
// is called, and Close still returns.
//
// # When the disk is full
//
// The store keeps Config.MinFree bytes of the disk free as a reserve. The node calls CheckSpace often, and accepts no
// new entries while less than that is free. The reserve is for writes that are already under way, and for the small
// writes that must continue. The reclaimer frees the space of trimmed entries with compactions, which may use the
// reserve too (see compactionRoom). If a write finds no space even so, the disk counts as failed. The one exception is
// a compaction, which may run out of space without stopping the store.
//
// # When data are damaged
//
// If data can be read, but differs from what was written, the disk does not count as failed. The read returns a
// CorruptError that names the stream and the entry, and everything else continues. The damaged file is replaced: see
// salvager. An empty value in place of a state, a commit or a pack marks a value that was lost: see lostValue. A bad
// sector counts as damage too: see sector.FS. While all replicas are loaded, each damaged block is read only once:
// see sector.Mismatches.
//
// # Deleted bytes
//
// A trim or a drop deletes keys. The entries stay in files until their space is needed, or until Store.Purge.
//
// # The cost of a write
//
// Each byte is written twice, to the journal and to a blob file. Compactions usually rewrite only keys, of about 12
// bytes a pack. A quiet node writes its packs again to merge small files: see merger.
//
// To test it: go test ./engine/store
package store
