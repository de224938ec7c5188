package archive

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/replication"
)

// Trouble is a kind of Finding.
type Trouble uint8

const (
	Unreachable  Trouble = iota + 1 // this node cannot use the store; it concerns no stream in particular
	Behind                          // entries of a stream are due to be archived, evicted or moved
	Damaged                         // the error is a *DamageError
	Unswept                         // objects cannot be deleted; it concerns no stream in particular
	Unregistered                    // the cluster's timeline or this node's registration cannot be read or written
	ReadOnly                        // the current location is Foreign
	AddOnly                         // the current location is Unconfirmed
	Undecided                       // a recovery waits for an operator to judge the records of a stream, or where they are
)

func (t Trouble) String() string {
	return [...]string{
		Unreachable: "unreachable", Behind: "behind", Damaged: "damaged", Unswept: "unswept",
		Unregistered: "unregistered", ReadOnly: "foreign", AddOnly: "unconfirmed", Undecided: "undecided",
	}[t]
}

// Finding is something that this node has found to be wrong with the archive.
type Finding struct {
	Stream  replication.StreamID
	Trouble Trouble
	Err     error     // the latest error
	Since   time.Time // when the finding was opened; it has been open ever since
}

// Findings holds the open findings of one node, at most one for each stream and kind. It is safe for concurrent
// use.
type Findings struct {
	logger *slog.Logger

	mu   sync.Mutex // guards open
	open map[findingKey]Finding
}

type findingKey struct {
	stream  replication.StreamID
	trouble Trouble
}

// Set records a finding, or closes the finding if err is nil.
func (f *Findings) Set(stream replication.StreamID, t Trouble, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	key := findingKey{stream, t}
	if err == nil {
		delete(f.open, key)
		return
	}
	if f.open == nil {
		f.open = make(map[findingKey]Finding)
	}
	finding, known := f.open[key]
	if !known {
		finding = Finding{Stream: stream, Trouble: t, Since: time.Now()}
	}
	finding.Err = err
	f.open[key] = finding
	if !known && t != Behind { // a stream is often behind for a moment
		f.logger.Warn("the archive needs attention", "state", t, "stream", stream, "reason", err)
	}
}

// List returns the findings by kind and stream.
func (f *Findings) List() []Finding {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.SortedFunc(maps.Values(f.open), func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.Trouble, b.Trouble), cmp.Compare(a.Stream, b.Stream))
	})
}
