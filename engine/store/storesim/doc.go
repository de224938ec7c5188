// Package storesim runs the simulated worlds of package replication/sim on package store,
// with the real Pebble. Each member of a world keeps its replica in its own store, on a
// file system in memory that crashes and fails at random. The worlds and their checkers
// are the same.
//
//	storage.go  Storage, a sim.Storage: applies, syncs, reads, loads
//	witness.go  extra streams that get one entry with each batch: after a crash
//	            they show how many batches survived
//	crash.go    what a crash leaves of the files, and the next start
//	disk.go     the file system: which of its operations fail, and when
//	damage.go   changes bytes of tables
//
// # What a crash leaves
//
// The process ends, often during a sync or at some step of a checkpoint or a purge.
// Any part of the unsynced bytes may be on the
// disk, down to single sectors: all, none, a prefix that ends anywhere, scattered sectors,
// or a prefix followed by garbage. Some processes end with a clean Close instead. Then the
// store is opened with the remaining files. That may fail, too, and is then repeated.
//
// # What is checked, beside the world's own checks
//
// The store must load exactly what some number of whole batches wrote, and at least as
// many as were synced. That holds for the world's stream and for the witnesses, which get
// a write in every batch and lie directly before and after it in the key space. A store
// that has failed must stay failed. Damage must be reported with its entry, and must not
// affect other entries.
//
// # Randomness
//
// Batches, faults and what survives follow from the seed. The store's goroutines do not:
// checkpoints, flushes and compactions run at any time.
// So a seed usually gives the same run, but not always.
//
// To test it: go test ./engine/store/storesim
package storesim
