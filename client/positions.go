package client

import (
	"fmt"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"
)

// positions remembers which columns a program's lists of values have stood for. Values go by position, and DROP COLUMN
// moves the later columns forward:
//
//  1. A stream has (name, fax, note), and the program appends two values: a name and a fax.
//  2. The column fax is dropped, and the Client reads the columns again.
//  3. The program's next fax would become a note.
//
// Columns keep their numbers and their order, so the number of a list's last column identifies all of them.
type positions struct {
	last sync.Map // from valueList to uint16
}

type valueList struct {
	table  uint32
	length int
}

func listOf(columns []pgconn.FieldDescription) (list valueList, last uint16) {
	if len(columns) == 0 {
		return list, 0
	}
	return valueList{columns[0].TableOID, len(columns)}, columns[len(columns)-1].TableAttributeNumber
}

// note records that the program has used the given columns, which are the first columns of a stream.
func (p *positions) note(columns []pgconn.FieldDescription) {
	list, last := listOf(columns)
	if _, known := p.last.Load(list); !known && list.table != 0 {
		p.last.Store(list, last)
	}
}

// check returns an error if a list of this many values was used before, and included a column that has since been
// dropped.
func (p *positions) check(columns []pgconn.FieldDescription) error {
	list, last := listOf(columns)
	if before, known := p.last.Load(list); known && before.(uint16) != last {
		return fmt.Errorf("a column has been dropped, so the values would now stand for %s: "+
			"if the program means these columns, open a new Client", columnList(columns))
	}
	return nil
}
