package table

import (
	"fmt"
	"slices"
	"strconv"
)

// checkOrder looks at the ids of entries that were exported from a stream. Appended newest first, they would reverse
// every history, which cannot be undone. An id that falls later on may only begin the entries of another stream.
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
		return nil // it is no id of an entry
	}
	previous := f.lastEntry
	f.lastEntry = id
	f.entries++
	switch {
	case id >= previous:
	case f.entries == 2:
		return lineError(r.line, "entry %d follows entry %d, so the load would reverse their order. Export the entries "+
			"oldest first, or add --any-order to append them as they stand", id, previous)
	case f.once(fallingEntries):
		f.say(fmt.Sprintf("warning: line %d: entry %d follows entry %d. They are appended in the file's order",
			r.line, id, previous))
	}
	return nil
}
