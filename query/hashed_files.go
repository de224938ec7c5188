package query

import (
	"math/bits"

	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/tempfile"
)

// hashedFiles partitions rows into files by the hash of their keys. Rows with the same key go to the same file, and
// keep their order.
type hashedFiles struct {
	run *run
	// depth is how often the rows have been partitioned before. Each level uses different bits of the hash.
	depth   int
	spilled *tempfile.Spilled
	files   []*tempfile.RowFile // nil for a partition without rows
}

// hashedBits returns how many bits of the hash choose a partition file. Each file buffers one block in memory, and the
// buffers together take about a quarter of work_mem. The buffers take less if the session holds far less than work_mem
// when the statement first spills. The result must stay the same within a run, since each level of partitioning skips
// the bits that the earlier levels have used.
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

// hashedPart is one partition file. The step that reads it may partition it again.
type hashedPart struct {
	file  *tempfile.RowFile
	depth int
	set   int // the index of the grouping set, in an aggregation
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
