package sim

import (
	"fmt"
	"slices"

	"github.com/walle-log/walle/replication"
)

// checkEntries checks everything that clients were told about entries. The map sized holds, for each stream that its
// size limit has trimmed, the first entry that was kept. The parameter forfeited holds the entries that recoveries have
// given up, which may be missing.
func checkEntries(statements []*statement, sized map[int]replication.EntryID, forfeited map[payload]bool) error {
	c := &entryCheck{
		statements: statements,
		sized:      sized,
		forfeited:  forfeited,
		at:         make(map[place]payload),
		of:         make(map[payload]place),
		trims:      make(map[int]replication.EntryID),
	}
	for _, check := range []func() error{c.collect, c.applied, c.original, c.whole, c.seen, c.underName, c.ordered} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// place is the position of an entry: its stream and its id.
type place struct {
	stream int
	id     replication.EntryID
}

type entryCheck struct {
	statements []*statement
	sized      map[int]replication.EntryID
	forfeited  map[payload]bool
	at         map[place]payload // entries that clients know of
	of         map[payload]place
	trims      map[int]replication.EntryID // by stream: entries below this id may be trimmed; the key 0 is an unknown stream
}

func (c *entryCheck) statement(n int) *statement {
	if n < 1 || n > len(c.statements) {
		return nil
	}
	return c.statements[n-1]
}

// trimmed returns the id below which clients may have trimmed a stream.
func (c *entryCheck) trimmed(stream int) replication.EntryID {
	return max(c.trims[stream], c.trims[0])
}

// mayLack reports whether the read s may lack an entry. That is allowed if a client or the size limit has trimmed the
// entry, or if the entry was older than the stream's retention when the read ended.
func (c *entryCheck) mayLack(s *statement, id replication.EntryID) bool {
	if id < max(c.trimmed(s.stream), c.sized[s.stream]) {
		return true
	}
	created, appended := c.statement(s.stream), c.statement(c.at[place{s.stream, id}].statement)
	if appended != nil && appended.began.order > s.ended.order { // a recovery has given the id to another entry
		appended = nil
	}
	return created != nil && created.age > 0 && (appended == nil || appended.began.at+created.age <= s.ended.at)
}

// collect records the places of entries. A place must always have the same entry, and an
// entry the same place.
func (c *entryCheck) collect() error {
	for _, s := range c.statements {
		if s.verb == trim {
			c.trims[s.stream] = max(c.trims[s.stream], s.first)
		}
		if s.verb == insert && s.outcome == done {
			for i := range s.payloads {
				if err := c.note(s, place{s.stream, s.first + replication.EntryID(i)}, payload{s.number, i, s.payloads}); err != nil {
					return err
				}
			}
		}
		for _, e := range s.entries {
			if err := c.note(s, place{s.stream, e.id}, e.payload); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *entryCheck) note(s *statement, at place, p payload) error {
	if c.forfeited[p] {
		return nil
	}
	if other, ok := c.at[at]; ok && other != p {
		return fmt.Errorf("entry %d of the stream of #%d is once %v and once %v:\n%v\n%v\n%v",
			at.id, at.stream, other, p, s, c.statement(other.statement), c.statement(p.statement))
	}
	if other, ok := c.of[p]; ok && other != at && !c.repeated(p) {
		return fmt.Errorf("%v is in two places, %v and %v:\n%v\n%v", p, other, at, s, c.statement(p.statement))
	}
	c.at[at], c.of[p] = p, at
	return nil
}

// repeated reports whether a payload was sent more than once. After such a payload is trimmed, a retry may append it
// again, even without the rest of its group: see sequenceCheck.once.
func (c *entryCheck) repeated(p payload) bool {
	s := c.statement(p.statement)
	return s != nil && s.repeated
}

// applied checks that no stream holds an entry whose append was refused. An append that failed because its stream was
// dropped may or may not have written its entries.
func (c *entryCheck) applied() error {
	for _, s := range c.statements {
		if at, ok := c.of[payload{s.number, 0, s.payloads}]; ok && s.verb == insert && !s.repeated && (s.outcome == refused || s.outcome == missing && s.stream == 0) {
			return fmt.Errorf("what was refused is entry %d of the stream of #%d: %v", at.id, at.stream, s)
		}
	}
	return nil
}

// entryCheck.original verifies that every entry was appended by a client.
func (c *entryCheck) original() error {
	for p, at := range c.of {
		if s := c.statement(p.statement); s == nil || s.verb != insert || p.of != s.payloads {
			return fmt.Errorf("no client has appended %v, which is entry %d of the stream of #%d", p, at.id, at.stream)
		}
	}
	return nil
}

// whole checks that no read has a hole or an incomplete group. A read that fails may end in the middle of a group.
func (c *entryCheck) whole() error {
	for _, s := range c.statements {
		if slices.ContainsFunc(s.entries, func(e entry) bool { return c.repeated(e.payload) }) && s.entries[0].id > 1 {
			continue
		}
		for i, e := range s.entries {
			if i == 0 {
				if e.payload.nth > 0 && c.trimmed(s.stream) < e.id || e.id > 1 && !c.mayLack(s, e.id-1) {
					return fmt.Errorf("the stream begins at entry %d, and nothing may have trimmed it so far: %v", e.id, s)
				}
			} else if before := s.entries[i-1]; e.id != before.id+1 || e.payload.nth > 0 && e.payload.nth != before.payload.nth+1 {
				return fmt.Errorf("entry %d, %v, follows entry %d, %v: %v", e.id, e.payload, before.id, before.payload, s)
			}
			end := i == len(s.entries)-1
			if last := end && s.err == nil || !end && s.entries[i+1].payload.nth == 0; last && e.payload.nth != e.payload.of-1 {
				return fmt.Errorf("entry %d is only a part of its group: %v", e.id, s)
			}
		}
	}
	return nil
}

// knowledge records that, from a moment on, some client knew that a stream reached a certain entry.
type knowledge struct {
	from moment
	last replication.EntryID
	by   *statement
}

// seen checks that reads are not stale. A linearizable read must return every entry that was acknowledged or read
// anywhere before it began. Any other read must return at least the entries that the same process has reported to
// clients before.
func (c *entryCheck) seen() error {
	known := make(map[int][]knowledge)
	for _, s := range c.statements {
		if last := c.lastKept(s); last > 0 {
			known[s.stream] = append(known[s.stream], knowledge{s.ended, last, s})
		}
	}
	for _, s := range c.statements {
		if s.verb != read || s.outcome != done {
			continue
		}
		for _, k := range known[s.stream] {
			if k.from.order < s.began.order && k.last > s.last() && !c.mayLack(s, k.last) && (s.linearizable || k.by.node == s.node) {
				return fmt.Errorf("a read goes up to entry %d, and entry %d was known before:\n%v\n%v", s.last(), k.last, k.by, s)
			}
		}
	}
	return nil
}

// underName checks that a linearizable read shows a stream as it was while it had the requested name. The read must
// not return an entry whose append began after the stream had been renamed.
func (c *entryCheck) underName() error {
	renames := make(map[int][]*statement)
	for _, s := range c.statements {
		if s.verb == rename {
			renames[s.stream] = append(renames[s.stream], s) // a rename of an unknown stream is listed under 0
		}
	}
	for _, s := range c.statements {
		if s.verb != read || s.outcome != done || !s.linearizable || len(s.entries) == 0 {
			continue
		}
		appended := c.statement(s.entries[len(s.entries)-1].payload.statement)
		if gone := renamedBefore(renames, s, appended); gone != nil {
			return fmt.Errorf("a read shows an entry that came when its stream had another name:\n%v\n%v\n%v", gone, appended, s)
		}
	}
	return nil
}

// renamedBefore returns a rename that ended before the given append began, and that permanently took away the name by
// which the read s found its stream. It returns nil if there is none.
func renamedBefore(renames map[int][]*statement, s, appended *statement) (gone *statement) {
	for _, r := range renames[s.stream] {
		if r.name == s.name && r.outcome == done && r.ended.order < appended.began.order {
			gone = r
		}
	}
	for _, r := range slices.Concat(renames[s.stream], renames[0]) {
		if gone != nil && r.to == s.name && (r.outcome == done && r.ended.order > gone.began.order || r.outcome == unknown || r.outcome == open) {
			return nil // the stream may have got the name back
		}
	}
	return gone
}

// last returns the highest entry in the answer to s; 0 if there is none.
func (s *statement) last() replication.EntryID {
	switch n := len(s.entries); {
	case n > 0:
		return s.entries[n-1].id
	case s.verb == insert && s.outcome == done:
		return s.first + replication.EntryID(s.payloads) - 1
	}
	return 0
}

// lastKept is like s.last, without the entries that recoveries have given up.
func (c *entryCheck) lastKept(s *statement) replication.EntryID {
	for _, e := range slices.Backward(s.entries) {
		if !c.forfeited[e.payload] {
			return e.id
		}
	}
	if s.verb != insert || c.forfeited[payload{s.number, s.payloads - 1, s.payloads}] {
		return 0
	}
	return s.last()
}

// ordered checks that if append A was acknowledged before append B began, the entries of B come after those of A.
func (c *entryCheck) ordered() error {
	inserts := make(map[int][]*statement)
	for _, s := range c.statements {
		if s.verb == insert && c.lastKept(s) > 0 {
			inserts[s.stream] = append(inserts[s.stream], s)
		}
	}
	for _, list := range inserts {
		slices.SortFunc(list, func(a, b *statement) int { return int(a.first) - int(b.first) })
		var earliest *statement // among the appends that come later in the log, the one that ended first
		for _, s := range slices.Backward(list) {
			if earliest != nil && earliest.ended.order < s.began.order {
				return fmt.Errorf("the second of these came after the first, and is before it:\n%v\n%v", earliest, s)
			}
			if earliest == nil || s.ended.order < earliest.ended.order {
				earliest = s
			}
		}
	}
	return nil
}
