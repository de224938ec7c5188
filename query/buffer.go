package query

import (
	"cmp"
	"context"
	"slices"
	"sort"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/tempfile"
)

// buffer stores rows in the order in which they were added. A reader can start at any row, even while more rows are
// added. The rows are grouped into pages, and pages that exceed work_mem move to the statement's temporary file.
type buffer struct {
	run    *run
	kept   memory.Budget
	arena  rowArena
	pages  []page
	size   int64 // the bytes in the last page
	count  int   // the number of rows in all pages
	file   *tempfile.RowFile
	loaded []int // the pages of the file that are cached in memory
	recent int   // the page that was read last

	spilled *tempfile.Spilled
}

// page is a run of consecutive rows of a buffer.
type page struct {
	first int       // the number of its first row
	rows  [][]Value // nil while the page is only in the file
	at    int64     // the page's offset in the file, or -1 if it has not been written
}

const (
	pageSize  = 32 << 10 // the bytes at which a page is full; its last row may exceed that
	maxLoaded = 8        // pages cached from the file; a window function reads at several positions
)

func (r *run) buffer(what string, site any, s *tempfile.Spilled) *buffer {
	return &buffer{run: r, kept: r.yieldingBudget(what, site), spilled: s}
}

// add appends a copy of a row.
func (b *buffer) add(row []Value) error {
	if len(b.pages) == 0 || b.size >= pageSize {
		if err := b.turn(); err != nil {
			return err
		}
	}
	last := &b.pages[len(b.pages)-1]
	last.rows = append(last.rows, b.arena.clone(row))
	b.size += datum.RowSize(row)
	b.count++
	return nil
}

// turn starts a new page. After the first page that does not fit into memory, all pages go to the file.
func (b *buffer) turn() error {
	last := len(b.pages) - 1
	if last >= 0 && b.file == nil && !b.kept.Fits(b.size) {
		if b.run.env.Temp == nil {
			return b.kept.Refusal()
		}
		b.file = b.run.rowFile(b.spilled)
	}
	if last >= 0 && b.file != nil {
		if err := b.write(&b.pages[last]); err != nil {
			return err
		}
		b.loads(last)
		b.arena = rowArena{size: b.arena.size}
	}
	if last == 1 {
		b.run.offerToSpill(b.kept, b.spill)
	}
	b.pages, b.size = append(b.pages, page{first: b.count, at: -1}), 0
	return nil
}

// write writes a page to the file, unless the file already has that page.
func (b *buffer) write(p *page) error {
	if p.at >= 0 {
		return nil
	}
	at := b.file.Size()
	for _, row := range p.rows {
		if err := b.file.Add(row); err != nil {
			return err
		}
	}
	p.at = at
	return nil
}

// spill moves the pages to the file, and keeps only the last page in memory.
func (b *buffer) spill(f *tempfile.File) error {
	b.file = cmp.Or(b.file, f.NewRowFile(b.spilled))
	b.arena, b.loaded = rowArena{}, nil
	for i := range b.pages {
		p := &b.pages[i]
		// The last page shares its arena with earlier pages, so copy its rows to free that arena.
		if i == len(b.pages)-1 {
			for n, row := range p.rows {
				p.rows[n] = b.arena.clone(row)
			}
			break
		}
		if err := b.write(p); err != nil {
			return err
		}
		p.rows = nil
	}
	return nil
}

// loads records that a page of the file is cached in memory. If the cache is full, it evicts the oldest page.
func (b *buffer) loads(page int) {
	if len(b.loaded) == maxLoaded {
		b.pages[b.loaded[0]].rows = nil
		b.loaded = b.loaded[:copy(b.loaded, b.loaded[1:])]
	}
	b.loaded = append(b.loaded, page)
}

// row returns row i, which must exist. The returned row stays valid.
func (b *buffer) row(i int) ([]Value, error) {
	p := &b.pages[b.recent]
	if i < p.first || i >= p.first+len(p.rows) {
		b.recent = sort.Search(len(b.pages), func(n int) bool { return b.pages[n].first > i }) - 1
		if p = &b.pages[b.recent]; p.rows == nil {
			if err := b.load(b.recent); err != nil {
				return nil, err
			}
		}
	}
	return p.rows[i-p.first], nil
}

// load reads a page from the file. That page is never the buffer's last page.
func (b *buffer) load(number int) error {
	p, arena := &b.pages[number], rowArena{size: maxArena / 4}
	in := b.file.RowsBetween(p.at, b.file.Size())
	rows := make([][]Value, b.pages[number+1].first-p.first)
	for i := range rows {
		if !in.Next(b.run.Ctx) {
			return in.Err()
		}
		rows[i] = arena.clone(in.Row())
	}
	p.rows = rows
	b.loads(number)
	return nil
}

// clear drops all rows.
func (b *buffer) clear() {
	if b.file != nil {
		b.file.Drop()
	}
	clear(b.pages)
	b.kept.Used = 0
	*b = buffer{run: b.run, kept: b.kept, arena: b.arena, pages: b.pages[:0], loaded: b.loaded[:0], spilled: b.spilled}
}

// rows returns an iterator that begins at the first row.
func (b *buffer) rows() *bufferRows { return &bufferRows{of: b} }

// bufferRows iterates over a buffer. Closing the iterator leaves the buffer intact.
type bufferRows struct {
	base
	of   *buffer
	next int
}

func (it *bufferRows) Next(context.Context) bool {
	if it.next == it.of.count || it.err != nil {
		return false
	}
	it.row, it.err = it.of.row(it.next)
	it.next++
	return it.err == nil
}

func (it *bufferRows) Close() error { return nil }

// KeptRows holds rows that outlive their statement, such as the rows of a cursor.
type KeptRows struct {
	buffer *buffer
	size   int64
}

// KeepRows returns an empty list. The list may take as much memory and disk space as one operator of a statement in
// env.
func KeepRows(env Env) *KeptRows {
	return &KeptRows{buffer: newRun(context.Background(), env, nil).buffer("cursor", nil, nil)}
}

// Add appends a copy of a row.
func (k *KeptRows) Add(row []Value) error {
	k.buffer.run.Ledger.Resume()
	k.size += datum.RowSize(row)
	return k.buffer.add(row)
}

// Len is how many rows there are.
func (k *KeptRows) Len() int { return k.buffer.count }

// Size returns how many bytes the rows would take in memory.
func (k *KeptRows) Size() int64 { return k.size }

// Row returns row i, from 0.
func (k *KeptRows) Row(i int) ([]Value, error) {
	k.buffer.run.Ledger.Resume()
	row, err := k.buffer.row(i)
	return slices.Clone(row), err // copy the row, since the original would keep its neighbors in memory after a spill
}

// Clear drops the rows.
func (k *KeptRows) Clear() {
	k.buffer.run.Ledger.Resume()
	k.buffer.clear()
	k.size = 0
}

// Close drops the rows and their file.
func (k *KeptRows) Close() error {
	k.Clear()
	return k.buffer.run.close()
}
