package node

import (
	"errors"

	"github.com/walle-log/walle/replication"
)

// ErrDamaged is in the chain of a Storage's error when the stored data is there, but differs
// from what was written. Any other error means that reading failed.
var ErrDamaged = errors.New("stored data is damaged")

// Storage keeps the durable state of one node's replicas. One goroutine at a time calls Apply and Drop;
// any goroutine may call the other methods. An error of Apply or Wait is final: the node stops,
// and the storage is only closed after it.
type Storage interface {
	// Streams lists the streams that have a replica here, in ascending order. A stream whose
	// name can't be read may be missing; Load still finds it.
	Streams() ([]replication.StreamID, error)
	// Load returns the durable state of one replica. ok is false if there is none. ErrDamaged means that a replica
	// exists or has existed, but cannot be loaded.
	Load(replication.StreamID) (l replication.Loaded, ok bool, err error)
	// Apply writes the changes of all streams in order, as one batch. Read and Scan see them when it returns. Apply
	// does not wait for the disk. If sync is true, the caller does that by calling Wait on the result, and even an
	// empty batch must then reach the disk: see Node.Synced.
	Apply(writes []replication.Write, sync bool) (Pending, error)
	// Read returns entries for a machine. ReadDone.Err is ErrDamaged, or says why nothing could
	// be read.
	Read(replication.Read) replication.ReadDone
	// Scan iterates over the stored entries From..To. It does not know what is committed; the
	// caller must limit To.
	Scan(ScanRequest) Scanner
	// Drop removes a replica. It does not wait for the disk: the removal becomes durable with
	// the next synced write. After a crash before that, the replica is there again, unchanged.
	Drop(replication.StreamID) error
	// CheckSpace measures the free space of the disk, and frees or takes reserves as needed.
	// One goroutine calls it, now and then. Space returns the last result.
	CheckSpace() Space
	Space() Space
}

// Pending is a batch on its way to the disk.
type Pending interface {
	// Wait returns when the batch is durable, or with an error if that fails.
	Wait() error
}

// ScanRequest says what to scan: the entries From..To, both included, in ascending order or
// Descending.
type ScanRequest struct {
	Stream     replication.StreamID
	From, To   replication.EntryID
	Descending bool
	NoData     bool // Entry.Data may stay nil: the caller needs only the header columns
	Hidden     bool // Hidden asks another node to also send trimmed entries that it has not erased yet
	// Scrub says that the scan only checks this node's disk, so caching would not help. It is not sent to other
	// nodes.
	Scrub bool
	// Uncached says that the entries are not worth a place in the block cache. It is not sent to other nodes.
	Uncached bool
	Gate     Gate // may be nil; not sent to other nodes
}

// Gate decides whether a scan may take a large entry into memory.
type Gate interface{ Admits(bytes int) bool }

// LargeEntry is the size above which a Gate is asked.
const LargeEntry = 64 << 10

// ErrNotAdmitted ends a scan before an entry that its Gate has refused.
var ErrNotAdmitted = errors.New("no memory for a large entry")

// Admit returns ErrNotAdmitted if the gate refuses an entry of the given size. gate may be nil.
func Admit(gate Gate, bytes int) error {
	if bytes > LargeEntry && gate != nil && !gate.Admits(bytes) {
		return ErrNotAdmitted
	}
	return nil
}

// WithoutGaps shortens the scan so that it ends before the first gap in its direction. The result is empty if the scan
// begins in a gap.
func (run ScanRequest) WithoutGaps(gaps []replication.Gap) ScanRequest {
	for _, g := range gaps {
		switch {
		case g.Hi < run.From || g.Lo > run.To:
		case run.Descending && g.Hi >= run.To, !run.Descending && g.Lo <= run.From:
			run.From, run.To = 1, 0
			return run
		case run.Descending:
			run.From = g.Hi + 1
		default:
			run.To = g.Lo - 1
		}
	}
	return run
}

// Scanner is an iterator over stored entries. It skips missing entries (trimmed, or in a gap).
// The caller knows the first entry and the gaps, and compares the ids.
type Scanner interface {
	// Next moves to the next entry; false at the end or after an error.
	Next() bool
	// Entry returns the current entry. It and its Data are valid until the next call of Next.
	// Its checksum has been checked.
	Entry() *replication.Entry
	Err() error
	Close() error
}

// FirstPosition returns the position of the first entry of a scan, and closes the scan.
func FirstPosition(scan Scanner) (at replication.Position, ok bool, err error) {
	if ok = scan.Next(); ok {
		at = scan.Entry().Position()
	}
	return at, ok, errors.Join(scan.Err(), scan.Close())
}
