package footprint

import (
	"crypto/rand"
	"fmt"
	"strings"
)

// The limits of docs/sql/limits.md.
const (
	appendBytes = 16 << 20
	appendRows  = 65536
	keyBytes    = 2704
	indexes     = 16
)

// rowOverhead is more than a row takes beside its keys and its data.
const rowOverhead = 100

// A shape is the data of a test. It is large in one dimension, and ordinary in the others.
type shape struct {
	name      string
	alone     bool // the cluster has one node instead of three
	tables    int
	rows      int // of each table
	keyBytes  int
	dataBytes int
	skipped   int // entries that no reader wants; they precede the last row, and share its id
}

var (
	largeRows  = shape{name: "large_rows", tables: 2, rows: 4, keyBytes: 8, dataBytes: appendBytes - 2*rowOverhead}
	manyKeys   = shape{name: "many_keys", tables: 1, rows: 6 * appendRows, keyBytes: 8}
	longKeys   = shape{name: "long_keys", tables: 1, rows: 12_000, keyBytes: keyBytes - 4}
	manyTables = shape{name: "many_tables", tables: 100, rows: 4000, keyBytes: 8}
	fullTables = shape{name: "full_tables", tables: 12, rows: appendRows, keyBytes: 8}
	longSkip   = shape{name: "long_skip", tables: 1, rows: 1, keyBytes: 8, skipped: 48 * appendRows}
)

// columns are those of every table. A reader wants the rows whose kind is 'wanted'.
const columns = "id, alias, kind, data"

// A batch is the rows from..to-1 of a table, which fit into one append.
type batch struct {
	table    string
	from, to int
}

func (s shape) tableNames() (names []string) {
	for i := range s.tables {
		names = append(names, fmt.Sprint("t", i))
	}
	return names
}

// batches divides the rows 1 to s.rows of all tables. Row 0 is appended before the test begins.
func (s shape) batches() (list []batch) {
	most := min(appendRows, appendBytes/(2*s.keyBytes+s.dataBytes+rowOverhead))
	for _, table := range s.tableNames() {
		for from := 1; from <= s.rows; from += most {
			list = append(list, batch{table, from, min(from+most, s.rows+1)})
		}
	}
	return list
}

func (s shape) key(row int) string {
	digits := fmt.Sprint(row)
	return strings.Repeat("0", s.keyBytes-len(digits)) + digits
}

// data cannot be compressed.
func (s shape) data() []byte {
	data := make([]byte, s.dataBytes)
	rand.Read(data)
	return data
}
