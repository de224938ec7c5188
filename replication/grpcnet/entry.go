package grpcnet

import (
	"fmt"

	"github.com/walle-log/walle/replication"
)

// An entry on the wire, given the one before it:
//
//	flags | [id] | [term] | [appended_at] | sum (8) | chain (8) | length | data
//
// Flags say which fields in brackets are left out; id and appended_at are differences. A
// typical entry takes 20 bytes besides its data.
const (
	entryGroupEnd uint8 = 1 << iota
	entryFollows        // the id is the previous id plus 1
	entrySameTerm       // the term of the previous entry
	entrySameTime       // the time of the previous entry
	entryFlags    = iota
)

const (
	minEntrySize     = 18 // the minimum size of an entry on the wire
	maxEntryOverhead = 60 // the maximum size of an entry on the wire, without its data
)

// cursor holds the fields of the previous entry on the wire, relative to which the next entry is encoded.
type cursor struct {
	id   replication.EntryID
	term replication.Term
	at   int64
}

// write encodes e, and moves the cursor to e. It does not change e, because other lanes may write the same entry at the
// same time.
func (p *cursor) write(c *coder, e *replication.Entry) {
	flags := p.flags(e)
	octet(c, &flags)
	if flags&entryFollows == 0 {
		step := int64(e.ID - p.id) // may overflow; read reverses that
		varint(c, &step)
	}
	if flags&entrySameTerm == 0 {
		uvarint(c, &e.Term)
	}
	if flags&entrySameTime == 0 {
		step := e.AppendedAt - p.at
		varint(c, &step)
	}
	word(c, &e.Sum)
	word(c, &e.Chain)
	payload(c, &e.Data)
	*p = cursor{id: e.ID, term: e.Term, at: e.AppendedAt}
}

// read decodes the next entry into e, and moves the cursor to e.
func (p *cursor) read(c *coder, e *replication.Entry) {
	var flags uint8
	octet(c, &flags)
	if flags >= 1<<entryFlags {
		c.Fail(fmt.Errorf("entry flags are %#x", flags))
	}
	e.GroupEnd = flags&entryGroupEnd != 0
	e.ID, e.Term, e.AppendedAt = p.id+1, p.term, p.at
	if flags&entryFollows == 0 {
		var step int64
		varint(c, &step)
		e.ID = p.id + replication.EntryID(step)
	}
	if flags&entrySameTerm == 0 {
		uvarint(c, &e.Term)
	}
	if flags&entrySameTime == 0 {
		var step int64
		varint(c, &step)
		e.AppendedAt = p.at + step
	}
	word(c, &e.Sum)
	word(c, &e.Chain)
	payload(c, &e.Data)
	*p = cursor{id: e.ID, term: e.Term, at: e.AppendedAt}
}

func (p *cursor) flags(e *replication.Entry) (flags uint8) {
	if e.GroupEnd {
		flags |= entryGroupEnd
	}
	if e.ID == p.id+1 {
		flags |= entryFollows
	}
	if e.Term == p.term {
		flags |= entrySameTerm
	}
	if e.AppendedAt == p.at {
		flags |= entrySameTime
	}
	return flags
}

// entries codes a list of entries that follow prev.
func entries(c *coder, prev cursor, list *[]replication.Entry) {
	n := len(*list)
	count(c, &n, minEntrySize)
	if c.writing {
		for i := range *list {
			prev.write(c, &(*list)[i])
		}
		return
	}
	if n > 0 {
		*list = make([]replication.Entry, n)
	}
	for i := range *list {
		prev.read(c, &(*list)[i])
	}
}

// entriesSize is an upper bound of the bytes that entries writes.
func entriesSize(list []replication.Entry) int {
	n := 10
	for i := range list {
		n += maxEntryOverhead + len(list[i].Data)
	}
	return n
}
