package tempfile

import (
	"context"

	"github.com/walle-log/walle/query/datum"
)

// Shelf moves the rows of a slice to a file, and reads them back by their index. The hash table of a join, which
// refers to rows by index, thus stays valid when the rows spill. The zero value is empty.
type Shelf struct {
	file   *RowFile
	ends   []int64 // the offset in the file at which each row ends
	reader RowReader
}

// Take moves rows to f. After an error, it returns the rows that it has not moved.
func (s *Shelf) Take(rows [][]datum.Value, f *File) (rest [][]datum.Value, err error) {
	if s.file == nil {
		s.file, s.ends = f.NewRowFile(nil), make([]int64, 0, len(rows))
	}
	for i, row := range rows {
		err := s.file.Add(row)
		s.ends = append(s.ends, s.file.Size())
		if err != nil {
			return rows[i+1:], err
		}
	}
	return nil, nil
}

// Len returns how many rows it has taken.
func (s *Shelf) Len() int { return len(s.ends) }

// Row returns row i, counting first the shelved rows, and then the rows in the parameter rest. The row is valid until
// the next call. If the disk fails, Row panics with an error for pgerror.Recover, which keeps an error check out of a
// join's inner loop.
func (s *Shelf) Row(rest [][]datum.Value, i int) []datum.Value {
	if i < len(s.ends) {
		return s.read(i)
	}
	return rest[i-len(s.ends)]
}

func (s *Shelf) read(i int) []datum.Value {
	r := &s.reader
	r.of, r.at, r.end = s.file, 0, s.ends[i]
	if i > 0 {
		r.at = s.ends[i-1]
	}
	if !r.Next(context.Background()) {
		panic(r.Err())
	}
	return r.Row()
}

// Drop empties the shelf.
func (s *Shelf) Drop() {
	if s.file != nil {
		s.file.Drop()
	}
	*s = Shelf{}
}
