package history

import (
	"encoding/binary"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
)

// Forever is the return time of an operation without an answer. It may happen at any later
// time, or never.
const Forever = time.Duration(math.MaxInt64)

// A Span is the time between the call of an operation and its answer.
type Span struct{ Call, Return time.Duration }

// An Entry is a committed entry as a client saw it. The zero Entry is one that no client has
// seen.
type Entry struct {
	Term   int64
	Digest uint64
}

// Digest identifies a payload.
func Digest(payload []byte) uint64 { return xxhash.Sum64(payload) }

// Chain is the hash of a log that ends with e, computed from that of the log before e.
func Chain(before uint64, e Entry) uint64 {
	var b [24]byte
	binary.LittleEndian.PutUint64(b[0:], before)
	binary.LittleEndian.PutUint64(b[8:], uint64(e.Term))
	binary.LittleEndian.PutUint64(b[16:], e.Digest)
	return xxhash.Sum64(b[:])
}

// An Outcome is the answer that a client got to an append.
type Outcome int

const (
	Applied    Outcome = iota // it was appended at First, with Term
	NotApplied                // this attempt has not appended the group
	Unknown
	Present // an earlier attempt has appended the group at First
	Absent  // no attempt has appended the group so far
)

// An Attempt is one try to append a group. The same payloads may be tried again.
type Attempt struct {
	Span
	Who     string
	Digests []uint64
	Outcome Outcome
	First   int64 // the id that its first entry has or would have; 0 if a shared stream did not say
	Term    int64

	// The following fields are only for a shared stream.
	Session  int64  // tells the sessions of all clients apart
	Key      string // the key of all its rows
	Expected int64  // the version that it gives its first row, or 0
	Version  int64  // the version that it was told for its first row, or 0
}

// A View is a whole prefix of the stream, as a client saw it at one moment within Span.
type View struct {
	Span
	Who    string
	Tail   int64
	Hash   uint64 // Chain of all entries up to Tail; a claim does not see it
	Claim  int64  // for a claim, its term (Tail is then the last entry that it recovered); otherwise 0
	Recent bool   // it must show everything that was acknowledged before Call
}

// A Lease is a period in which a program may answer reads from its own memory.
type Lease struct {
	Who         string
	Term        int64
	From, Until time.Duration
}

// Stream is the record of one stream: everything that clients sent to it and were told about it. Clients fill it
// during a run, and Check then looks for contradictions. The record keeps only a digest of each payload, so that long
// runs fit in memory. Many goroutines may use it.
type Stream struct {
	Name   string
	Shared bool // it has many writers, and its terms are the sequencer's

	mu         sync.Mutex // guards what follows
	entries    []Entry    // entry_id 1 is the first
	chain      []uint64   // Chain up to each entry, as far as all entries before it are known
	attempts   []Attempt
	views      []View
	leases     []Lease
	tokens     []Token
	restarts   []time.Duration
	rows       []Row // the rows of a shared stream with a key; entry_id 1 is the first
	lookups    []Lookup
	violations complaints
}

// Observe records that a client saw an entry. It records a violation if another client saw a different entry with this
// id.
func (s *Stream) Observe(id int64, e Entry, who string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for int64(len(s.entries)) < id {
		s.entries = append(s.entries, Entry{})
	}
	switch was := &s.entries[id-1]; *was {
	case e:
	case Entry{}:
		*was = e
		for n := len(s.chain); n < len(s.entries) && s.entries[n] != (Entry{}); n++ {
			s.chain = append(s.chain, Chain(s.hashLocked(int64(n)), s.entries[n]))
		}
	default:
		s.complainLocked("entry %d is %x of term %d for %s, but was %x of term %d", id, e.Digest, e.Term, who, was.Digest, was.Term)
	}
}

// Known returns the end and the hash of the prefix of which every entry has been seen.
func (s *Stream) Known() (tail int64, hash uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := int64(len(s.chain))
	return n, s.hashLocked(n)
}

// HashAt is the hash of the known prefix that ends with entry id.
func (s *Stream) HashAt(id int64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hashLocked(id)
}

func (s *Stream) atLocked(id int64) Entry {
	if id < 1 || id > int64(len(s.entries)) {
		return Entry{}
	}
	return s.entries[id-1]
}

// hashLocked is the hash of the known prefix that ends with entry id.
func (s *Stream) hashLocked(id int64) uint64 {
	if id == 0 {
		return 0
	}
	return s.chain[id-1]
}

// Appended records an attempt that has ended, and the entries that it showed.
func (s *Stream) Appended(a Attempt) {
	s.mu.Lock()
	s.attempts = append(s.attempts, a)
	s.mu.Unlock()
	if a.Outcome == Applied && a.First != 0 {
		for i, d := range a.Digests {
			s.Observe(a.First+int64(i), Entry{a.Term, d}, a.Who)
		}
	}
}

// View records what a client saw.
func (s *Stream) View(v View) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.views = append(s.views, v)
}

// Leased records a lease that has ended.
func (s *Stream) Leased(l Lease) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leases = append(s.leases, l)
}

// Restarted records that no node was running at this time.
func (s *Stream) Restarted(at time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.restarts = append(s.restarts, at)
}

// Complain records a violation that the caller has found.
func (s *Stream) Complain(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.complainLocked(format, args...)
}

func (s *Stream) complainLocked(format string, args ...any) {
	s.violations.add(s.Name + ": " + fmt.Sprintf(format, args...))
}

// Violations returns the violations found so far.
func (s *Stream) Violations() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.violations[:len(s.violations):len(s.violations)]
}
