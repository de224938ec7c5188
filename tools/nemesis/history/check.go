package history

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"time"
)

// Check checks the record. Call it when the log no longer changes, and all entries up to tail have been read from
// every node.
func (s *Stream) Check(tail int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := int64(len(s.entries)); n > tail {
		s.complainLocked("entry %d was acknowledged or read, but the log ends at %d", n, tail)
	}
	if n := int64(len(s.chain)); n < tail {
		s.complainLocked("no client has seen entry %d, although the log ends at %d", n+1, tail)
		return // the later entries cannot be checked
	}
	s.checkTerms()
	where := s.checkUnique()
	s.checkAttempts(where)
	s.checkViews()
	s.checkRestarts()
	s.checkReaders()
	s.checkLeases()
	tokens := s.allTokens()
	s.checkTokensUnique(tokens)
	s.checkTokensGrow(tokens)
	ops := s.operations(where)
	s.checkOrder(ops)
	s.checkModel(ops)
	s.checkSessions(where)
	s.checkVersions(where, ops)
}

// checkTerms finds entries whose term is smaller than that of the entry before.
func (s *Stream) checkTerms() {
	for i := 1; i < len(s.entries); i++ {
		if s.entries[i].Term < s.entries[i-1].Term {
			s.complainLocked("entry %d is of term %d, the one before it of term %d", i+1, s.entries[i].Term, s.entries[i-1].Term)
		}
	}
}

// checkUnique finds payloads that are in the log twice. It returns a map from each payload's digest to its entry id.
func (s *Stream) checkUnique() map[uint64]int64 {
	where := make(map[uint64]int64, len(s.entries))
	for i, e := range s.entries {
		id := int64(i) + 1
		if first, ok := where[e.Digest]; ok {
			s.complainLocked("entries %d and %d are the same append %x", first, id, e.Digest)
		}
		where[e.Digest] = id
	}
	return where
}

// checkAttempts compares the log with the answers to appends. Observe has checked that applied
// entries are at the reported place. Here, entries reported as not applied must not be in the
// log, groups must be whole, and there must be no other entries.
func (s *Stream) checkAttempts(where map[uint64]int64) {
	allowed := map[uint64]bool{} // whether a payload may be in the log
	for _, a := range s.attempts {
		for _, d := range a.Digests {
			allowed[d] = a.Outcome != Absent && (allowed[d] || a.Outcome != NotApplied)
		}
		first, there := where[a.Digests[0]]
		switch {
		case a.First == 0 && !there && (a.Outcome == Applied || a.Outcome == Present):
			s.complainLocked("%s was told%s that its append is there, but it is nowhere", a.Who, at(a.Return))
		case a.First != 0 && a.Outcome == Present && first != a.First:
			s.complainLocked("%s was told%s that its append is there as entry %d, but it is entry %d (0: nowhere)", a.Who, at(a.Return), a.First, first)
		}
		for i, d := range a.Digests {
			if id, ok := where[d]; ok != there || ok && id != first+int64(i) {
				s.complainLocked("the group of %s of %d entries is not whole: the first is entry %d, number %d is entry %d (0: nowhere)",
					a.Who, len(a.Digests), first, i+1, id)
				break
			}
		}
	}
	for i, e := range s.entries {
		switch may, known := allowed[e.Digest]; {
		case !known:
			s.complainLocked("entry %d was never appended by a client: %x", i+1, e.Digest)
		case !may:
			s.complainLocked("entry %d was reported as not applied: %x", i+1, e.Digest)
		}
	}
}

// checkViews finds readers that saw something other than a prefix of the log.
func (s *Stream) checkViews() {
	for _, v := range s.views {
		switch {
		case v.Tail > int64(len(s.chain)):
			s.complainLocked("%s saw %d entries, but the log ends at %d", v.Who, v.Tail, len(s.chain))
		case v.Claim == 0 && v.Hash != s.hashLocked(v.Tail):
			s.complainLocked("%s saw other entries up to %d than the log has", v.Who, v.Tail)
		}
	}
}

// checkRestarts finds reads after a restart of all nodes that show fewer entries than some client knew before the
// restart. This applies even to reads that are otherwise allowed to be behind.
func (s *Stream) checkRestarts() {
	for _, restart := range s.restarts {
		known := View{}
		for _, v := range s.views {
			if v.Return < restart && v.Tail > known.Tail {
				known = v
			}
		}
		for _, a := range s.attempts {
			if tail := a.First + int64(len(a.Digests)) - 1; a.Outcome == Applied && a.Return < restart && tail > known.Tail {
				known = View{Span: a.Span, Who: a.Who, Tail: tail}
			}
		}
		for _, v := range s.views {
			if v.Call > restart && v.Tail < known.Tail {
				s.complainLocked("%s saw %d entries%s, after all nodes were down%s, although %s knew %d before",
					v.Who, v.Tail, at(v.Call), at(restart), known.Who, known.Tail)
				break
			}
		}
	}
}

// checkReaders finds readers that see less than they have seen before.
func (s *Stream) checkReaders() {
	last := map[string]View{}
	for _, v := range s.views {
		if before := last[v.Who]; v.Tail < before.Tail {
			s.complainLocked("%s saw %d entries%s, but %d%s", v.Who, v.Tail, at(v.Call), before.Tail, at(before.Return))
		}
		last[v.Who] = v
	}
}

// checkLeases finds a program that had claimed the stream while an earlier one still trusted
// its lease.
func (s *Stream) checkLeases() {
	leases := slices.SortedFunc(slices.Values(s.leases), func(a, b Lease) int { return cmp.Compare(a.Term, b.Term) })
	var last Lease // among the leases with smaller terms, the one that ends last
	for i, l := range leases {
		if i > 0 && leases[i-1].Term == l.Term {
			s.complainLocked("%s and %s have both claimed it at term %d", leases[i-1].Who, l.Who, l.Term)
		}
		if last.Until > l.From {
			s.complainLocked("%s (term %d) had claimed it at %v, but the lease of %s (term %d) runs until %v", l.Who, l.Term, l.From, last.Who, last.Term, last.Until)
		}
		if l.Until > last.Until {
			last = l
		}
	}
}

// operation is an append, a claim or a read that must be up to date (View.Recent), with its effect.
type operation struct {
	Span
	who     string
	kind    kind
	first   int64    // for an append
	tail    int64    // after the operation
	term    int64    // for an append or a claim
	hash    uint64   // for a claim, the hash of the log up to tail; for a read, the hash that it saw
	digests []uint64 // for an append
}

type kind int

const (
	appending kind = iota
	claiming
	reading
)

// operations returns the operations that had an effect or saw one, in the order of the log. An
// append with unknown outcome is included if the log has it; it may have happened at any time
// after its call. If a group was tried twice, the acknowledged try is the one that appended it.
func (s *Stream) operations(where map[uint64]int64) []operation {
	var ops []operation
	by := map[int64]int{} // maps the first entry of an append to its index in ops
	for _, a := range s.attempts {
		first, ok := where[a.Digests[0]]
		if !ok || a.Outcome == NotApplied || a.Outcome == Absent {
			continue
		}
		op := operation{
			Span: a.Span, who: a.Who, kind: appending, first: first, tail: first + int64(len(a.Digests)) - 1,
			term: s.atLocked(first).Term, digests: a.Digests,
		}
		if a.Outcome == Unknown {
			op.Return = Forever
		}
		i, again := by[first]
		switch {
		case !again:
			by[first] = len(ops)
			ops = append(ops, op)
		case a.Outcome == Applied:
			ops[i] = op
		default:
			ops[i].Return = min(ops[i].Return, op.Return)
		}
	}
	for _, v := range s.views {
		switch {
		case v.Claim != 0:
			hash := s.hashLocked(min(v.Tail, int64(len(s.chain))))
			ops = append(ops, operation{Span: v.Span, who: v.Who, kind: claiming, tail: v.Tail, hash: hash, term: v.Claim})
		case v.Recent:
			ops = append(ops, operation{Span: v.Span, who: v.Who, kind: reading, tail: v.Tail, hash: v.Hash})
		}
	}
	slices.SortStableFunc(ops, before)
	return ops
}

// The function before orders operations as the log does: the append of an entry precedes the operations that see the
// entry.
func before(a, b operation) int {
	return cmp.Or(cmp.Compare(a.tail, b.tail), cmp.Compare(a.rank(), b.rank()))
}

func (o operation) rank() int {
	if o.kind == appending {
		return 0
	}
	return 1
}

// checkOrder finds operations that ended before another one began, but come after it in the
// log. These are stale reads, entries inserted before acknowledged ones, and writers that
// continue after another program has claimed the stream.
func (s *Stream) checkOrder(ops []operation) {
	byCall := slices.SortedFunc(slices.Values(ops), func(a, b operation) int { return cmp.Compare(a.Call, b.Call) })
	byReturn := slices.SortedFunc(slices.Values(ops), func(a, b operation) int { return cmp.Compare(a.Return, b.Return) })
	over := operation{tail: -1} // among the operations that have ended, the last one in log order
	claim := operation{term: math.MinInt64}
	next := 0
	for _, op := range byCall {
		for ; byReturn[next].Return < op.Call; next++ {
			r := byReturn[next]
			if before(r, over) > 0 {
				over = r
			}
			if r.kind == claiming && r.term > claim.term {
				claim = r
			}
		}
		if before(op, over) < 0 {
			s.complainLocked("%s%s, although %s", op, at(op.Call), over.done())
		}
		if op.kind != reading && op.term < claim.term {
			s.complainLocked("%s%s at term %d, although %s at term %d", op, at(op.Call), op.term, claim.done(), claim.term)
		}
	}
}

func (o operation) String() string {
	return o.who + [...]string{" appended up to ", " claimed at ", " saw "}[o.kind] + strconv.FormatInt(o.tail, 10)
}

func (o operation) done() string { return o.String() + " and was done" + at(o.Return) }

func at(t time.Duration) string { return " at " + t.Round(time.Microsecond).String() }
