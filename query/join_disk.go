package query

import (
	"cmp"
	"math"

	"github.com/walle-log/walle/query/tempfile"
)

// divide partitions both sides into files by their keys, and queues each pair of files to be joined.
func (it *joinRows) divide(p joinPair) error {
	left, err := it.split(p.left, p.depth)
	if err != nil {
		return err
	}
	right, err := it.split(p.right, p.depth)
	if err != nil {
		return err
	}
	it.kept, it.passing = &joinSide{}, &joinSide{}
	whole := filled(left) == 1 && filled(right) == 1
	for i := range left {
		if left[i].Count == 0 && !p.right.all || right[i].Count == 0 && !p.left.all {
			left[i].Drop()
			right[i].Drop()
			continue
		}
		it.node.spilled.Began()
		it.todo = append(it.todo, joinPair{p.left.of(it.f.run, left[i]), p.right.of(it.f.run, right[i]), p.depth + 1, whole})
	}
	return nil
}

// offerToSpill lets other goroutines spill the side's rows while the statement is idle (see memory.Budget.Offer). The
// side must get no more rows. tableBytes is the memory for each row that cannot be spilled. A side without keys is not
// offered, since each passing row would then read the whole file.
func (s *joinSide) offerToSpill(r *run, tableBytes int64) {
	if len(s.keys) > 0 && s.kept.IsCounted() {
		s.kept.Unspillable = tableBytes * int64(len(s.rows))
		r.offerToSpill(s.kept, func(f *tempfile.File) (err error) {
			s.arena = rowArena{}
			s.rows, err = s.shelf.Take(s.rows, f)
			return err
		})
	}
}

func filled(files []*tempfile.RowFile) (n int) {
	for _, f := range files {
		if f.Count > 0 {
			n++
		}
	}
	return n
}

// The method of returns a copy of the side that reads its rows from one partition file.
func (s *joinSide) of(r *run, file *tempfile.RowFile) *joinSide {
	out := *s
	out.rows, out.arena, out.rest, out.kept = nil, rowArena{}, file.LastRows(), r.NewBudget(s.kept.What).At(s.kept.Site)
	out.size, out.full, out.sieves = 0, false, nil
	return &out
}

// split partitions the rows of a side into files by the hash of their keys. Each depth uses other bits of the hash.
func (it *joinRows) split(s *joinSide, depth int) ([]*tempfile.RowFile, error) {
	files := make([]*tempfile.RowFile, joinParts)
	for i := range files {
		files[i] = it.f.run.rowFile(it.node.spilled)
	}
	space, spread := it.f.run.env.Temp, uint64(0)
	return files, s.drain(it.f.run, func(row []Value) error {
		ok, err := it.keyOf(s, row)
		switch {
		case err != nil:
			return err
		case ok:
			hash := space.Hash(it.key) >> (depth * joinPartBits)
			return files[hash%joinParts].Add(row)
		case s.all: // a null key matches nothing, so any file will do
			spread++
			return files[spread%joinParts].Add(row)
		}
		return nil
	})
}

// drain passes all remaining rows of a side to put.
func (s *joinSide) drain(r *run, put func([]Value) error) error {
	for i := range s.rows {
		if err := put(s.unpacked(i)); err != nil {
			return err
		}
		s.rows[i] = nil
	}
	s.rows = nil
	for s.rest != nil {
		row, more := s.fetch(r.Ctx)
		if !more {
			return cmp.Or(s.rest.Err(), s.close())
		}
		if err := cmp.Or(r.Tick(), put(row)); err != nil {
			return err
		}
	}
	return nil
}

// joinAgain is the state of a join in pieces, which is a block nested loop join. The right side is loaded one piece at
// a time, each as large as fits into memory. The left side is in a file, and is read once for each piece.
type joinAgain struct {
	file *tempfile.RowFile
	hit  []bool // which left rows have had a match
	at   int    // the index of the current left row
	last bool   // all pieces are done, and this pass returns the rows without a match
}

// pieces starts a join in pieces. It writes the left side to a file, and takes the buffered rows of the right side as
// the first piece.
func (it *joinRows) pieces(p joinPair) error {
	file := it.f.run.rowFile(it.node.spilled)
	if err := p.left.drain(it.f.run, file.Add); err != nil {
		return err
	}
	it.again = &joinAgain{file: file, hit: make([]bool, file.Count)}
	p.left.rest = file.Rows()
	return it.keep(p.right, p.left)
}

// nextPiece loads the next piece of the right side. more is false after the last piece.
func (it *joinRows) nextPiece() (more bool, err error) {
	a := it.again
	if !a.last {
		it.kept.rows, it.kept.kept.Used, it.kept.full = nil, 0, false
		if _, err := it.kept.read(it.f.run, math.MaxInt64); err != nil {
			return false, err
		}
		it.node.spilled.Began()
		a.last = len(it.kept.rows) == 0
		if !a.last || it.passing.all {
			it.passing.rest, a.at = a.file.Rows(), 0
			return true, it.keep(it.kept, it.passing)
		}
	}
	a.file.Drop()
	it.again = nil
	return false, nil
}

// The method alone reports whether the current passing row has to be returned as unmatched.
func (it *joinRows) alone() bool {
	a := it.again
	if a == nil {
		return !it.hit
	}
	a.hit[a.at] = a.hit[a.at] || it.hit
	a.at++
	return a.last && !a.hit[a.at-1]
}
