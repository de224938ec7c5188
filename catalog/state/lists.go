package state

import (
	"fmt"
	"slices"

	"github.com/walle-log/walle/engine/api"
)

// Every node keeps the whole catalog in memory, so the lists of names in a Desc have limits. Only statements check the
// limits. The fold must not, because it has to apply each entry exactly as earlier releases do.
const (
	// FormerNamesMax limits the number of former names of a consumer's stream, and of a stream's columns.
	FormerNamesMax = 10_000
	// RenamesMax is how many former names may come from renames. The rest is room for restores, which add one name
	// each.
	RenamesMax = FormerNamesMax / 2
	// AwaitedMax limits the consumers that a restore brings back with one stream.
	AwaitedMax = 100_000
)

// ListError is the cause of an error about a list that would be too long.
type ListError struct {
	Of   string // what the list contains, for the message
	Most int
	Hint string
}

func (e *ListError) Error() string { return fmt.Sprintf("There may be %d %s.", e.Most, e.Of) }

// check returns e as an error if the given number of items is too large for the list.
func (e ListError) check(items int) error {
	if items <= e.Most {
		return nil
	}
	return &api.Error{Op: "check", Kind: api.KindInvalid, Detail: e.Error(), Hint: e.Hint, Err: &e}
}

// CheckNames returns an error if the list has an invalid name, or more names than the given maximum. The string
// argument describes the list in the error message.
func CheckNames(list []string, of string, most int) error {
	err := ListError{of, most, "List fewer names."}.check(len(list))
	for i := 0; i < len(list) && err == nil; i++ {
		err = CheckName(list[i])
	}
	return err
}

// MayRename returns an error if a consumer of the stream has no room to remember one more former name of that stream.
func (s *Snapshot) MayRename(stream Desc) (err error) {
	for d := range s.ConsumersOf(stream.ID) {
		if names := d.Consumer.FormerNames; err == nil && !slices.Contains(names, stream.Name) {
			hint := fmt.Sprintf("Drop consumer %q, and create it again.", d.Name)
			err = ListError{"former names of a consumer's stream", RenamesMax, hint}.check(len(names) + 1)
		}
	}
	return err
}

// MayRenameColumn returns an error if a stream has no room to remember one more former name of a column.
func MayRenameColumn(stream Desc) error {
	const hint = "Copy the entries into a new stream."
	return ListError{"former names of a stream's columns", RenamesMax, hint}.check(len(stream.FormerColumns) + 1)
}
