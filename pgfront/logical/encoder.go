package logical

import (
	"github.com/walle-log/walle/internal/borrowed"
	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/replication"
)

// Table is a stream as subscribers see it. It never changes: other columns make another Table.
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

// Encoder turns entries into the messages of a plugin. One goroutine uses it.
type Encoder struct {
	Plugin Plugin
	// Emit receives each message with its position. The message is valid until Emit returns.
	Emit func(at LSN, message []byte)

	described *Table
	buf       []byte
}

// Transaction emits the transaction of an entry, or nothing if it returns an error. A group of entries is not one
// transaction, since a trim may cut it, and then a second connection would see other borders (R3).
func (c *Encoder) Transaction(t *Table, e *replication.Entry) error {
	row, err := t.Row(e)
	if err != nil {
		return err
	}
	defer clear(row) // it would keep a large entry in memory
	buf := c.Plugin.begin(borrowed.Reuse(c.buf), e)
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
	inserted := len(buf)
	buf = c.Plugin.commit(buf, e)

	c.Emit(changeOf(e.ID), buf[:begun])
	if described > begun {
		c.Emit(0, buf[begun:described]) // as in PostgreSQL, it has no position
	}
	c.Emit(changeOf(e.ID), buf[described:inserted])
	c.Emit(EndOf(e.ID), buf[inserted:])
	c.described = t
	if cap(buf) <= flushAt {
		c.buf = buf
	}
	return nil
}

// XID is the number of an entry's transaction. Subscribers only show it.
func XID(e replication.EntryID) uint32 { return uint32(e) }

// pgEpoch is 2000-01-01, from which PostgreSQL counts, in µs since 1970.
const pgEpoch = 946684800 * datum.MicrosPerSecond

// CommitTime is when an entry was appended, as PostgreSQL counts.
func CommitTime(e *replication.Entry) int64 { return e.AppendedAt - pgEpoch }
