package query

import (
	"math/bits"

	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/tempfile"
)

// hashedFiles are rows in files by the hash of their keys: those with the same key are in the same file, in
// their order.
type hashedFiles struct {
	run     *run
	depth   int // how often the rows have been divided before; each time by other bits of the hash
	spilled *tempfile.Spilled
	files   []*tempfile.RowFile // nil: without rows
}

// hashedBits is how many bits tell files apart. Each file has a block in memory: together a quarter of work_mem, or less if
// the statement has had to spill with much less than that. It stays the same, since each depth takes the next bits.
func (r *run) hashedBits() int {
	if r.hashWidth == 0 {
		kept := r.WorkMem
		if a := r.env.Account; a != nil {
			kept = min(kept, max(2*(a.Used()-a.Borrowed(memory.Work)-a.Borrowed(memory.Spill)), memory.WorkspaceBytes))
		}
		r.hashWidth = min(max(bits.Len64(uint64(kept/(4*tempfile.BlockSize)))-1, 2), 8)
	}
	return r.hashWidth
}

func (h *hashedFiles) add(key []byte, row []Value) error {
	width := h.run.hashedBits()
	if h.files == nil {
		h.files = make([]*tempfile.RowFile, 1<<width)
	}
	part := h.run.env.Temp.Hash(key) >> (h.depth * width) % uint64(len(h.files))
	if h.files[part] == nil {
		h.files[part] = h.run.rowFile(h.spilled)
		h.spilled.Began()
	}
	return h.files[part].Add(row)
}

// hashedPart is one of the files. What works on it may divide it again.
type hashedPart struct {
	file  *tempfile.RowFile
	depth int
	set   int // of an aggregation's grouping sets
}

// parts lists the files; a nil hashedFiles has none.
func (h *hashedFiles) parts(set int) (list []hashedPart) {
	if h == nil {
		return nil
	}
	for _, f := range h.files {
		if f != nil {
			list = append(list, hashedPart{f, h.depth + 1, set})
		}
	}
	return list
}

func dropParts(list []hashedPart) {
	for _, p := range list {
		p.file.Drop()
	}
}
