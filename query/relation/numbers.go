package relation

import "github.com/walle-log/walle/query/datum"

// Inside a node, a column has the same number for all sessions. Clients are told an attnum instead, in the catalogs and
// with each result. The attnum depends on how many of a table's hidden columns the client sees (Desc.Exposed). Only
// this file knows how the two differ. For a table (id, item) with a key:
//
//	                       entry_id  term  appended_at  version  id  item
//	number                        1     2            3        4   5     6
//	attnum                       -7    -8           -9      -10   1     2
//	attnum, all Exposed           1     2            3        4   5     6
//
// A client that sees all hidden columns must keep getting the attnums of the last line. Package client remembers the
// attnums that one node has told it. If the next node reported different attnums, the client would conclude that a
// column was dropped.

// Number returns the number, from 1, of the column at an index of Columns. A column keeps its number when other
// columns are dropped.
func (d *Desc) Number(index int) int {
	number := index + 1
	for _, dropped := range d.Dropped {
		if dropped <= number {
			number++
		}
	}
	return number
}

// AttnumOf translates a column's number for the client. The hidden columns that the client does not see get negative
// attnums, below those of PostgreSQL's system columns.
func (d *Desc) AttnumOf(number int) int {
	const tableoid = -6
	if number <= d.Unlisted() {
		return tableoid - number
	}
	return number - d.Unlisted()
}

// Attnum returns the attnum of the column at an index of Columns.
func (d *Desc) Attnum(index int) int { return d.AttnumOf(d.Number(index)) }

// Origin identifies the relation's column that a result column comes from. It is zero if the result column is any
// other expression.
type Origin struct {
	TableOID datum.OID
	Number   int16
	Attnum   int16 // only to be sent to the client
}

// Origin returns the origin of the column at an index of Columns.
func (d *Desc) Origin(index int) Origin {
	return Origin{TableOID: d.OID, Number: int16(d.Number(index)), Attnum: int16(d.Attnum(index))}
}
