package query

import (
	"cmp"
	"math"

	"github.com/walle-log/walle/query/tempfile"
)

// divide puts the rows of both sides into files by their keys, and has them joined one pair of files
// after the other.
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

// offerToSpill is for a side that gets no more rows. For each, tableBytes stay in memory. Without keys, each passing row
// would read all kept ones from the file.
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

// of returns the side with the rows of a file only.
func (s *joinSide) of(r *run, file *tempfile.RowFile) *joinSide {
	out := *s
	out.rows, out.arena, out.rest, out.kept = nil, rowArena{}, file.LastRows(), r.NewBudget(s.kept.What).At(s.kept.Site)
	out.size, out.full, out.sieves = 0, false, nil
	return &out
}

// split puts rows of a side into a file by some bits of the hash of their keys: others each time.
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
		case s.all: // it matches nothing, wherever it is
			spread++
			return files[spread%joinParts].Add(row)
		}
		return nil
	})
}

// drain hands over all rows of a side.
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

// joinAgain is a left side that is read once for each piece of the right one.
type joinAgain struct {
	file *tempfile.RowFile
	hit  []bool // rows that have had a match
	at   int    // the row that passes
	last bool   // all pieces are through: rows without a match come now
}

// pieces begins with the rows of the right side that are in memory.
func (it *joinRows) pieces(p joinPair) error {
	file := it.f.run.rowFile(it.node.spilled)
	if err := p.left.drain(it.f.run, file.Add); err != nil {
		return err
	}
	it.again = &joinAgain{file: file, hit: make([]bool, file.Count)}
	p.left.rest = file.Rows()
	return it.keep(p.right, p.left)
}

// nextPiece goes on with the next rows of the right side; more is false if all are through.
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

// alone tells whether the row that has passed comes without a match.
func (it *joinRows) alone() bool {
	a := it.again
	if a == nil {
		return !it.hit
	}
	a.hit[a.at] = a.hit[a.at] || it.hit
	a.at++
	return a.last && !a.hit[a.at-1]
}
