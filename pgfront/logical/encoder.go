package logical

import (
	"github.com/walle-log/walle/internal/borrowed"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/replication"
)

// Table is a stream as subscribers see it. It is immutable: a change of the columns creates a new Table.
type Table struct {
	OID     datum.OID
	Name    string
	Columns []Column
	Key     []int // the indexes of the columns that identify a row
	// Row returns the values of an entry. They are valid until the next call.
	Row func(*replication.Entry) ([]datum.Value, error)
}

// Column is a column of a Table.
type Column struct {
	Name   string
	Type   datum.OID
	Typmod int32
}

// Page is a run of consecutive entries of a stream. It may begin and end within a group.
type Page struct {
	Table   *Table
	Entries []replication.Entry
	// GroupEnd is the last entry of the page's last group, which may lie beyond the page. A transaction's begin
	// message must already name its commit position.
	GroupEnd replication.EntryID
}

// lastOfGroup returns the last entry of the group of Entries[i].
func (p Page) lastOfGroup(i int) replication.EntryID {
	for ; i < len(p.Entries); i++ {
		if p.Entries[i].GroupEnd {
			return p.Entries[i].ID
		}
	}
	return p.GroupEnd
}

// Encoder turns entries into the messages of a plugin. One goroutine uses it.
type Encoder struct {
	Plugin Plugin
	// Emit receives each message with its position. The message is valid until Emit returns.
	Emit func(at LSN, message []byte)

	described *Table
	buf       []byte
	// first and last are the first and last entries of the open transaction or, if none is open, of the previous one.
	first, last replication.EntryID
}

// Add emits the messages for entry i of a page. If it returns an error, it has emitted nothing. The very first entry
// begins a transaction even in the middle of a group, because a trim may have removed the group's beginning, or the
// subscriber may already have it.
//
// All rows of a transaction are sent at the position of its first row. If a subscriber reports a row's position and
// then loses the open transaction, it gets all of that transaction again (R3).
func (c *Encoder) Add(page Page, i int) error {
	t, e := page.Table, &page.Entries[i]
	row, err := t.Row(e)
	if err != nil {
		return err
	}
	defer clear(row) // otherwise the row would keep a large entry in memory
	buf, first, last := borrowed.Reuse(c.buf), c.first, c.last
	if e.ID > last {
		first, last = e.ID, page.lastOfGroup(i)
		buf = c.Plugin.begin(buf, last, CommitTime(e))
	}
	begun := len(buf)
	if t != c.described {
		if buf, err = c.Plugin.describe(buf, t); err != nil {
			return err
		}
	}
	described := len(buf)
	if buf, err = c.Plugin.insert(buf, t, row); err != nil {
		return err
	}

	c.described, c.first, c.last = t, first, last
	if begun > 0 {
		c.Emit(changeOf(first), buf[:begun])
	}
	if described > begun {
		c.Emit(0, buf[begun:described]) // as in PostgreSQL, the message that describes the table has no position
	}
	c.Emit(changeOf(first), buf[described:])
	if e.ID == last {
		buf = c.Plugin.commit(borrowed.Reuse(buf), e)
		c.Emit(EndOf(last), buf)
	}
	if cap(buf) <= flushAt {
		c.buf = buf
	}
	return nil
}

// XID is the number of the transaction whose message is being emitted.
func (c *Encoder) XID() uint32 { return xid(c.last) }

// xid returns the id of the transaction that ends with an entry. Subscribers use it only for display.
func xid(last replication.EntryID) uint32 { return uint32(last) }

// pgEpoch is PostgreSQL's epoch, 2000-01-01, in microseconds since 1970.
const pgEpoch = 946684800 * datum.MicrosPerSecond

// CommitTime returns when an entry was appended, in microseconds since PostgreSQL's epoch.
func CommitTime(e *replication.Entry) int64 { return e.AppendedAt - pgEpoch }
