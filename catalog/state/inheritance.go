package state

import (
	"fmt"

	"github.com/walle-log/walle/replication"
)

// Inheritance is the state that a restored stream takes over from its original, and that CREATE cannot give to a new
// stream.
type Inheritance struct {
	FormerColumns []FormerColumn `json:",omitempty"`
	Indexes       Indexes        `json:",omitempty"`
	// Counted and CounterSure are as in SavedCounter. CounterTrusted says that no entry follows CounterSure. Before
	// Version12, only Counted is used.
	Counted        int64               `json:",omitempty"`
	CounterSure    replication.EntryID `json:",omitempty"`
	CounterTrusted bool                `json:",omitempty"`
	// Awaited names the consumers that the restore creates once the stream has its name. No other session may create
	// those consumers, because a reader's CREATE CONSUMER IF NOT EXISTS … FROM END would skip all entries after the
	// position in the backup.
	Awaited []string `json:",omitempty"`
	// RemovedRetention becomes the stream's FormerRetention. It needs Version13.
	RemovedRetention Retention `json:",omitzero"`
}

// Check returns an error unless i is valid for a stream with the schema s.
func (i Inheritance) Check(s *Schema) error {
	limit := ListError{"former names of a stream's columns", FormerNamesMax, "List fewer names."}
	if err := limit.check(len(i.FormerColumns)); err != nil {
		return err
	}
	for _, former := range i.FormerColumns {
		if s == nil || len(former.Name) > NameMax || former.Index < 0 || former.Index >= len(s.Columns) {
			return Invalid(fmt.Sprintf("The former name %q is not that of a column.", former.Name), "")
		}
		if n := s.Index(former.Name); n >= 0 && n != former.Index {
			return columnError(ColumnFormer, former.Name)
		}
	}
	if i.Counted < 0 {
		return Invalid("The counter is negative.", "")
	}
	if i.RemovedRetention.Age < 0 || i.RemovedRetention.Bytes < 0 {
		return Invalid("The removed retention is negative.", "")
	}
	if err := i.Indexes.Check(); err != nil {
		return err
	}
	return CheckNames(i.Awaited, "consumers of a restored stream", AwaitedMax)
}
