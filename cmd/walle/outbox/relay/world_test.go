package relay

import (
	"errors"
	"slices"
	"strings"
)

// A world is PostgreSQL, a stream and two relays. It is a value, so that it can be copied and compared. A row is a letter,
// and the alphabet is the order of the ids.
type world struct {
	visible, durable database
	backup           database // an earlier durable one: for a restore, and what a deposed primary shows
	log              log
	relays           [2]process
	left             budget
	damaged          bool // one side has lost durable commits
}

type database struct {
	committed string // every row, in the order of the commits
	table     string
	state     State
	batch     string
}

type log struct {
	id    string
	rows  string
	terms string // a byte for each entry
	term  int64
}

// A budget is what may still happen.
type budget struct {
	rows                            string
	claims, faults, backups, losses int
}

func (l log) mark(entry int64) Mark {
	if entry == 0 {
		return Mark{}
	}
	return Mark{Entry: entry, Term: int64(l.terms[entry-1])}
}

// A process is a relay within a call of Resume or Move. To take a step, that call runs again from its beginning: the
// operations that it has done return their recorded answers, one more acts on the world, and the next one suspends it.
type process struct {
	claim   Claim // zero if the process is not running
	resumed bool
	state   State
	answers [6]answer
	done    int

	seen   State  // by its session in PostgreSQL
	peeked string // in the open transaction there
	staged string // in its session on the stream
}

type answer struct {
	state  State
	rows   string
	failed bool
}

var (
	errSuspended = errors.New("suspended")
	errFailed    = errors.New("failed")
)

// A session is the Table and the Stream of a process.
type session struct {
	*world
	*process
	stepping bool // it does only one new operation
	faulty   bool // which goes wrong, if it can
	calls    int
	acted    bool
}

func (s *session) operate(act func() answer) (a answer, err error) {
	switch {
	case !s.stepping:
		a = act()
	case s.calls < s.done:
		a = s.answers[s.calls]
	case s.acted:
		return a, errSuspended
	default:
		a = act()
		s.answers[s.done], s.done, s.acted = a, s.done+1, true
	}
	s.calls++
	if a.failed {
		return a, errFailed
	}
	return a, nil
}

// strikes reports whether the fault happens to this operation.
func (s *session) strikes() bool {
	if s.faulty {
		s.left.faults--
	}
	return s.faulty
}

func (s *session) Load() (State, Batch, error) {
	a, err := s.operate(func() answer {
		from := s.visible
		if s.strikes() {
			from = s.backup
		}
		s.seen = from.state
		return answer{state: from.state, rows: from.batch}
	})
	return a.state, Batch{Rows: []byte(a.rows)}, err
}

func (s *session) Peek() (Batch, error) {
	a, err := s.operate(func() answer {
		s.peeked = s.visible.table[:min(2, len(s.visible.table))]
		return answer{rows: s.peeked}
	})
	return Batch{Rows: []byte(a.rows)}, err
}

func (s *session) Save(state State, batch Batch) error { return s.write(state, string(batch.Rows), "") }

func (s *session) Take(state State, batch Batch) error {
	return s.write(state, string(batch.Rows), string(batch.Rows))
}

// write can fail with a commit that is visible but not durable. A crash just before or after it gives the other two
// unknown outcomes.
func (s *session) write(state State, batch, deleted string) error {
	_, err := s.operate(func() answer {
		if s.visible.state != s.seen || s.peeked != deleted {
			return answer{failed: true}
		}
		s.visible.state, s.visible.batch, s.visible.table = state, batch, without(s.visible.table, deleted)
		s.seen, s.peeked = state, ""
		if s.strikes() {
			return answer{failed: true}
		}
		s.durable = s.visible
		return answer{}
	})
	return err
}

func (s *session) fenced() bool { return s.claim.Term != s.log.term }

func (s *session) Renew() error {
	_, err := s.operate(func() answer { return answer{failed: s.fenced()} })
	return err
}

func (s *session) Mark(entry int64) (Mark, error) {
	if entry > int64(len(s.log.rows)) {
		return Mark{}, errFailed
	}
	return s.log.mark(entry), nil
}

// Stage succeeds for a relay that is fenced, since its node may not know that yet. No other process sees it, so it is
// not a step of its own.
func (s *session) Stage(after int64, batch Batch) (Mark, error) {
	s.staged = string(batch.Rows)
	return Mark{Entry: after + int64(len(batch.Rows)), Term: s.claim.Term}, nil
}

func (s *session) Commit() error {
	_, err := s.operate(func() answer {
		if !s.fenced() {
			s.log.rows += s.staged
			s.log.terms += strings.Repeat(string(rune(s.claim.Term)), len(s.staged))
		}
		return answer{failed: s.fenced()}
	})
	return err
}

func (s *session) relay() Relay { return Relay{Table: s, Stream: s, Claim: s.claim} }

// start replaces a process, as after a crash or a failure, and lets it claim.
func (w *world) start(p *process) {
	w.log.term++
	*p = process{claim: Claim{Stream: w.log.id, Term: w.log.term, Tail: w.log.mark(int64(len(w.log.rows)))}}
}

// step lets a process do one operation, and returns the error that ends it.
func (w *world) step(p *process, faulty bool) (err error) {
	r := (&session{world: w, process: p, stepping: true, faulty: faulty}).relay()
	var state State
	if p.resumed {
		state, _, err = r.Move(p.state)
	} else {
		state, err = r.Resume()
	}
	switch err {
	case errSuspended:
		return nil
	case nil:
		*p = process{claim: p.claim, resumed: true, state: state, seen: p.seen}
	default:
		*p = process{}
	}
	return err
}

// finish lets a new relay empty the table, without faults.
func (w *world) finish(begin func(Relay) (State, error)) error {
	w.start(&w.relays[0])
	r := (&session{world: w, process: &w.relays[0]}).relay()
	state, err := begin(r)
	for moved := true; moved && err == nil; {
		state, moved, err = r.Move(state)
	}
	return err
}

// commit is the application's, with synchronous_commit = off.
func (w *world) commit(row string) {
	w.left.rows = without(w.left.rows, row)
	w.visible.committed += row
	w.visible.table = sorted(w.visible.table + row)
}

// failOver ends the transactions, but not the sessions: they may go through a pooler.
func (w *world) failOver(to database) {
	w.visible, w.durable = to, to
	w.relays[0].peeked, w.relays[1].peeked = "", ""
}

func without(rows, unwanted string) string {
	return string(slices.DeleteFunc([]byte(rows), func(row byte) bool { return strings.IndexByte(unwanted, row) >= 0 }))
}

func sorted(rows string) string { return string(slices.Sorted(slices.Values([]byte(rows)))) }
