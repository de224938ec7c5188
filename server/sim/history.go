package sim

import (
	"encoding/binary"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/replication"
)

// verb is the kind of a statement.
type verb uint8

const (
	create verb = iota + 1
	drop
	rename
	claim
	renew
	release
	insert
	read
	trim
	move
	grant
	view
)

var verbs = [...]string{create: "create", drop: "drop", rename: "rename", claim: "claim", renew: "renew", release: "release", insert: "insert", read: "read", trim: "trim", move: "move", grant: "grant", view: "view"}

func (v verb) String() string { return verbs[v] }

// outcome is the answer to a statement.
type outcome uint8

const (
	open    outcome = iota // no answer yet
	done                   // it was done
	refused                // surely nothing was done
	missing                // no stream has that name
	exists                 // a stream has the new name already
	unknown                // it may have been done, or may still be done
)

var outcomes = [...]string{open: "open", done: "done", refused: "refused", missing: "no such stream", exists: "exists", unknown: "unknown"}

func (o outcome) String() string { return outcomes[o] }

// statement is a request of a client, with its answer.
type statement struct {
	number int // counted from 1, in the order of their beginnings
	client int
	node   string // the node and the number of its process
	verb   verb
	name   string
	to     string // the new name of a rename

	began, ended moment
	outcome      outcome
	err          error
	unheard      bool // the answer was a warning: the stream's writer may not know the change yet
	independent  bool // the stream had the option "independent", as far as the node knew
	// The field known is a value of moment.order. When the statement began, its node knew all changes of names that
	// had ended by that moment.
	known int
	// stream identifies the stream that the statement used, by the number of the statement that created it. It is 0 if
	// the client was not told.
	stream int

	age          time.Duration       // for a create: how long entries are kept; 0 is for ever
	term         replication.Term    // the term that a claim, a renewal or a view returned
	writer       string              // the process that has this term
	payloads     int                 // for an insert: the number of entries
	repeated     bool                // for an insert: another insert has sent its payloads again
	first        replication.EntryID // for an insert, the id of its first entry; for a trim, the first entry to keep
	kept         replication.EntryID // for a trim: the first remaining entry, as the client was told
	linearizable bool                // the read must return everything that was acknowledged before
	entries      []entry             // the entries that a read returned
}

// moment is a point in a run. The order distinguishes events at the same time.
type moment struct {
	order int
	at    time.Duration
}

// entry is an entry that a client has read.
type entry struct {
	id      replication.EntryID
	payload payload
}

// payload identifies an entry by its origin: the number of the insert statement, the entry's index in that statement
// (nth, counted from 0), and the number of entries in the statement (of).
type payload struct{ statement, nth, of int }

func (p payload) bytes() []byte {
	return binary.BigEndian.AppendUint32([]byte{byte(p.nth), byte(p.of)}, uint32(p.statement))
}

// parsePayload is the inverse of payload.bytes. It also accepts a row that rowsOf has made. For other data it returns
// a payload with statement 0.
func parsePayload(b []byte) payload {
	if len(b) > 6 {
		b, _ = row.Field(b, payloadColumn)
	}
	if len(b) != 6 {
		return payload{}
	}
	return payload{statement: int(binary.BigEndian.Uint32(b[2:])), nth: int(b[0]), of: int(b[1])}
}

func (s *statement) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "#%d client %d on %s: %v %s", s.number, s.client, s.node, s.verb, s.name)
	if s.to != "" {
		fmt.Fprintf(&b, " to %s", s.to)
	}
	if s.linearizable {
		b.WriteString(" as it is now")
	}
	if s.outcome == open {
		return b.String()
	}
	fmt.Fprintf(&b, ", from %v to %v: %v", s.began.at, s.ended.at, s.outcome)
	if s.stream != 0 {
		fmt.Fprintf(&b, " by the stream of #%d", s.stream)
	}
	if s.term != 0 {
		fmt.Fprintf(&b, ", term %d of %s", s.term, s.writer)
	}
	if s.first != 0 {
		fmt.Fprintf(&b, ", from entry %d", s.first)
	}
	if n := len(s.entries); n > 0 {
		fmt.Fprintf(&b, ", entries %d..%d", s.entries[0].id, s.entries[n-1].id)
	}
	if s.err != nil {
		fmt.Fprintf(&b, " (%v)", s.err)
	}
	return b.String()
}

func (v verb) changesNames() bool { return v == create || v == drop || v == rename }

// fresh reports whether s must find the stream that has its name now, even if its node is
// behind.
func (s *statement) fresh() bool {
	return s.verb.changesNames() || s.verb == claim || s.verb == trim || s.verb == move || s.linearizable
}

// claimed reports whether s used a claim of its session.
func (s *statement) claimed() bool {
	return s.stream != 0 && (s.verb == insert || s.verb == renew || s.verb == release)
}

// history records all statements of the clients, with their answers. It is the clients' view of a run, as the ledger
// is the disks' view. Simulated time alone cannot order the events, since many share an instant, so each also gets a
// sequence number (see moment).
type history struct {
	mu         sync.Mutex // guards the rest
	order      int
	statements []*statement   // by number
	known      map[string]int // for each node: see statement.known
	trusts     []*trust
	recoveries []recovery
	notes      []note
	changed    string // the name that was changed last
}

// begin records the start of a statement.
func (h *history) begin(s *statement, at time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.statements = append(h.statements, s)
	s.number, s.began, s.known = len(h.statements), h.momentLocked(at), h.known[s.node]
}

// knowsLocked records that a node knows all changes of names that had ended by the moment with this order.
func (h *history) knowsLocked(node string, order int) {
	if h.known == nil {
		h.known = make(map[string]int)
	}
	h.known[node] = max(h.known[node], order)
}

// starts records the start of a node. A starting node resolves no names until it has caught up with all earlier
// changes.
func (h *history) starts(node string, at time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.knowsLocked(node, h.momentLocked(at).order)
}

// note records another event.
func (h *history) note(text string, at time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.notes = append(h.notes, note{h.momentLocked(at), text})
}

// lastChanged returns the name that was changed last; "" if there is none.
func (h *history) lastChanged() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.changed
}

// end records the answer to a statement.
func (h *history) end(s *statement, err error, at time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s.outcome, s.err, s.ended = outcomeOf(err), err, h.momentLocked(at)
	if s.outcome == missing || s.outcome == done && s.fresh() && !s.usesIndependent() {
		h.knowsLocked(s.node, s.began.order)
	}
	if s.outcome == done && s.verb.changesNames() {
		h.changed = s.name
	}
}

func (h *history) momentLocked(at time.Duration) moment {
	h.order++
	return moment{h.order, at}
}

// outcomeOf returns the outcome for an error.
func outcomeOf(err error) outcome {
	switch {
	case err == nil:
		return done
	case err == errHungUp:
		return unknown
	}
	switch engine.KindOf(err) {
	case engine.KindNoStream:
		return missing
	case engine.KindExists:
		return exists
	case engine.KindUnknown, engine.KindInternal:
		return unknown
	}
	return refused
}
