// Package history records the answers that the clients of a cluster got, and finds what is
// wrong with them. It knows nothing of clusters and faults.
//
// A [Stream] is filled while the clients run. Observe records each entry that a client has read, or whose append was
// acknowledged. Appended records each attempt to append, and View records each claim and each read of a whole prefix.
// Leased records each period in which a program may answer from its own memory. Told records any other term that a
// client has learned, and Restarted records each moment at which no node was running. If two clients see different
// entries, that is reported at once. [Stream.Check] checks the rest when the log does not change any more, in two
// independent ways:
//
//   - directly, one guarantee after the other (check.go, terms.go);
//   - with porcupine, against a model of constant size: the tail, the chained hash of
//     everything up to it, and the term (model.go).
//
// A shared stream has the same record. Check then also demands that each session's appends keep
// their order, and that the versions of each key are linearizable (shared.go). [Consumer] is the
// record of the readers that compete for one consumer, and [Queue] that of workers that share one.
//
// [Names] is the record of clients that create, rename, drop and use streams under a few names.
// [Names.Check] checks it by name: entries acknowledged under a name must be found under it, or
// under the names that the stream got later.
//
// [Retention] is the record of a stream that is trimmed by its age.
//
// [Registers] and [Commits] are the records of services that keep their log in a stream: a key-value
// store, and PostgreSQL.
//
// All times come from one monotonic clock, and begin at the start of the run.
//
// To test it: go test ./tools/nemesis/history
package history
