package object

import "github.com/walle-log/walle/replication"

// EndsLike reports whether two objects end with the same entry. They then agree in all entries that both have.
func (n Name) EndsLike(other Name) bool { return n.Last == other.Last && n.Chain == other.Chain }

// Remainder returns a copy of object n that begins with the entry first, which must be in n. The result ends with the
// same chain, so Link takes it in place of the original once the original is deleted.
func Remainder(n Name, data []byte, first replication.EntryID, frameBytes int) (Name, []byte, error) {
	x, err := ReadIndex(n, n.Index().Of(data))
	if err != nil {
		return Name{}, nil, err
	}
	header := x.Header
	var w *Writer
	_, err = Decode(n, data, func(entries []replication.Entry) error {
		for i := range entries {
			e := &entries[i]
			if e.ID < first {
				header.Before = Mark{e.Position(), e.AppendedAt}
				continue
			}
			if w == nil {
				w = NewWriter(header, frameBytes)
			}
			if err := w.Add(e); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return Name{}, nil, err
	}
	n, data = w.Finish()
	return n, data, nil
}
