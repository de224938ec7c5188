package statelog

import (
	"encoding/binary"
	"fmt"
	"strings"
)

// The sizes of the FIELDS of a mark, which the client's mark.go lists. The reference of a checkpoint follows its fields.
const SnapshotFieldBytes, CheckpointFieldBytes = 72, 40

// Contains returns the last entry that a mark's snapshot or checkpoint contains. It is 0 for other entries.
func (e Entry) Contains() int64 {
	if !e.Kind.IsMark() || len(e.Body) < 16 {
		return 0
	}
	return int64(binary.BigEndian.Uint64(e.Body[8:])) // the entry's id follows the mark's ID
}

// Label describes an entry for human readers. Callers show the body of a command after the label. The label is empty
// for a Foreign entry.
func (e Entry) Label() string {
	switch {
	case e.Kind == Foreign:
		return ""
	case e.Kind == Command && e.Name != "":
		return e.Name
	case e.Name != "":
		return fmt.Sprintf("%s, %v", e.Name, e.Kind)
	case e.Kind == Enabling:
		return "enables " + strings.Join(e.Names, ", ")
	case e.Kind.IsMark():
		return fmt.Sprintf("%v, up to entry %d", e.Kind, e.Contains())
	}
	return e.Kind.String()
}

// Decode returns the label of an entry, and the bytes to show with the label. Those bytes are the body of a command,
// or the whole of a Foreign entry.
func Decode(data []byte) (label string, shown []byte) {
	switch e := Parse(data); {
	case e.Kind == Foreign:
		return "", data
	case e.Kind.HasCommand():
		return e.Label(), e.Body
	default:
		return e.Label(), nil
	}
}
