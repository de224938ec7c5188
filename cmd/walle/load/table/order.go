package table

import (
	"slices"
	"strconv"
)

// order tracks the entry_id of records that were exported from a stream, to detect an export that runs backwards.
type order struct {
	last   uint64 // the id of the last such record
	begins bool   // the last record is the first one, or its id is lower than the previous id
	any    bool
}

// checkOrder checks the order of entries that were exported from a stream. Appending them newest first would reverse
// every history, which cannot be undone. A drop in the ids is allowed after at least two ascending ones, since the
// entries of another stream may begin there.
func (f *file) checkOrder(r record) error {
	named := func(name string) int { return slices.IndexFunc(r.cells, func(c cell) bool { return c.name == name }) }
	at := named("entry_id")
	if f.AnyOrder || at < 0 || named("appended_at") < 0 {
		return nil
	}
	text := r.cells[at].text
	if m := r.cells[at].json; m != nil {
		text = m.JSON
	}
	id, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return nil // the value is not an entry id
	}
	previous := f.order
	falls := id < previous.last
	f.order = order{last: id, begins: falls || !previous.any, any: true}
	if falls && previous.begins {
		return lineError(r.line, "entry %d follows entry %d, so the load would reverse their order. Export the entries "+
			"oldest first, or add --any-order to append them as they stand", id, previous.last)
	}
	return nil
}
