package query

import (
	"cmp"
	"context"
	"errors"
	"sort"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/tempfile"
)

// lookupTable holds all rows of a lookupNode by their keys, in memory or in a file. The rows are packed (see
// rowLayout).
type lookupTable interface {
	// rows returns the rows that have the given key, in the order in which they were read.
	rows(key []byte) Rows
	// drop frees the table's part of the temporary file.
	drop()
}

// memoryTable is a lookupTable within work_mem.
type memoryTable struct {
	rowIndex
	encoded [][]byte // the rows in their file encoding, which is much smaller than Values
}

// encodedRowSize is the approximate overhead of a row of a memoryTable, in bytes.
const encodedRowSize = 40

// errTableFull says that the rows do not fit into a memoryTable. It never reaches a client.
var errTableFull = errors.New("the rows of a subquery exceed work_mem")

// readIntoMemory reads all rows into a memoryTable. The parameter rows is the number of rows to preallocate. The memory
// is counted under the plan step in the parameter of, and replaces the count for that step's previous table.
func (n *lookupNode) readIntoMemory(r *run, outer *frame, of planNode, rows int) (*memoryTable, error) {
	t, kept, arena := &memoryTable{}, r.NewBudget("subquery").At(of), rowArena{size: maxArena / 4}
	t.reserve(rows)
	t.encoded = make([][]byte, 0, rows)
	var buf []byte
	err := n.readAll(r, outer, func(key []byte, packed []Value) error {
		buf = datum.AppendRow(buf[:0], packed)
		t.encoded = appendDoubling(t.encoded, arena.bytes(buf))
		size := len(buf) + encodedRowSize
		if t.add(key) {
			size += len(key) + keySize
		}
		if !kept.Fits(int64(size)) {
			return errTableFull
		}
		return nil
	})
	return t, err
}

func (t *memoryTable) rows(key []byte) Rows { return &chainedRows{of: t, next: t.first(key)} }

func (t *memoryTable) drop() {}

type chainedRows struct {
	of      *memoryTable
	next    int32
	encoded []byte // the current row until Row decodes it; EXISTS never calls Row
	row     []Value
}

func (it *chainedRows) Next(context.Context) bool {
	if it.next < 0 {
		return false
	}
	it.encoded, it.next = it.of.encoded[it.next], it.of.next[it.next]
	return true
}

func (it *chainedRows) Row() []Value {
	if it.encoded != nil {
		it.row, it.encoded = datum.ReadRow(it.encoded, it.row), nil
	}
	return it.row
}

func (it *chainedRows) Err() error   { return nil }
func (it *chainedRows) Close() error { return nil }

// fileTable is a lookupTable in the statement's temporary file, sorted by the hashes of the keys. Only the first hash
// of each page is in memory, so a lookup costs one short read. A row of the file is
//
//	hash | key | packed columns
//
// Partitioning the outer rows into files too, as a join does, is not an option. That would change their order, and
// would evaluate the subquery for rows that CASE, OR or LIMIT would have skipped.
type fileTable struct {
	space *tempfile.Space
	file  *tempfile.RowFile
	pages []filePage
}

// filePage is a range of the file. All rows with the same hash are in one page.
type filePage struct{ firstHash, at int64 }

const (
	hashField = iota
	keyField
	packedFields
)

// filePageSize is the minimum size of a filePage. Pages are larger if the file is large compared with work_mem.
const filePageSize = 512

func (n *lookupNode) readIntoFile(r *run, outer *frame) (lookupTable, error) {
	t, kept := &fileTable{space: r.env.Temp, file: r.rowFile(n.spilled)}, r.NewBudget("subquery").At(n)
	sorter := rowSorter{run: r, kept: &kept, spilled: n.spilled}
	sorter.byColumns([]OID{datum.Int8OID})
	var row []Value
	var count int64
	err := n.readAll(r, outer, func(key []byte, packed []Value) error {
		count++
		row = append(append(row[:0], datum.Int(t.hash(key)), datum.Bytes(key)), packed...)
		return sorter.add(row)
	})
	if err != nil {
		return nil, err
	}
	sorted, err := sorter.finish()
	if err != nil {
		return nil, err
	}
	return t, cmp.Or(t.write(r, sorted, count), sorted.Close())
}

func (t *fileTable) drop() { t.file.Drop() }

func (t *fileTable) hash(key []byte) int64 { return int64(t.space.Hash(key)) }

// write fills the file with count rows.
func (t *fileTable) write(r *run, sorted Rows, count int64) error {
	// Give each page enough rows that the list of pages fits into work_mem.
	leastRows := int(count * 16 / r.WorkMem)
	var previous, fullAt int64
	for fullCount := 0; sorted.Next(r.Ctx); {
		hash, at := sorted.Row()[hashField].Int(), t.file.Size()
		if at == 0 || (hash != previous && at >= fullAt && t.file.Count >= fullCount) {
			t.pages = append(t.pages, filePage{hash, at})
			fullAt, fullCount = at+filePageSize, t.file.Count+leastRows
		}
		previous = hash
		if err := cmp.Or(r.Tick(), t.file.Add(sorted.Row())); err != nil {
			return err
		}
	}
	return sorted.Err()
}

func (t *fileTable) rows(key []byte) Rows {
	hash, end := t.hash(key), t.file.Size()
	next := sort.Search(len(t.pages), func(i int) bool { return t.pages[i].firstHash > hash })
	if next == 0 {
		return relation.RowsOf()
	}
	if next < len(t.pages) {
		end = t.pages[next].at
	}
	return &pageRows{Rows: t.file.RowsBetween(t.pages[next-1].at, end), hash: hash, key: string(key)}
}

// pageRows returns the rows of a filePage that have a given key.
type pageRows struct {
	Rows
	hash int64
	key  string
}

func (it *pageRows) Next(ctx context.Context) bool {
	for it.Rows.Next(ctx) && it.Rows.Row()[hashField].Int() <= it.hash {
		if it.Rows.Row()[keyField].Str() == it.key {
			return true
		}
	}
	return false
}

func (it *pageRows) Row() []Value { return it.Rows.Row()[packedFields:] }
