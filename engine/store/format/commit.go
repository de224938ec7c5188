package format

import (
	"fmt"

	"github.com/walle-log/walle/internal/codec"
	"github.com/walle-log/walle/replication"
)

const commitVersion = 1

// CommitValue is the value at a stream's key in the commit space.
type CommitValue struct {
	Commit replication.EntryID
	// End is the last entry that Pebble has of the stream, or UnknownEnd. The store needs End to replace a damaged
	// table that cannot be opened, because such a table no longer says which streams it had. Without End, the last
	// entry of every stream in the table's key range would count as lost.
	End replication.EntryID
}

// UnknownEnd is the End of a value that does not record one. Release 0.3 can read only such values.
const UnknownEnd = LastEntryID

func EncodeCommit(stream replication.StreamID, v CommitValue) []byte {
	b := appendWord(append(make([]byte, 0, 1+2*8+sealSize), commitVersion), v.Commit)
	if v.End != UnknownEnd {
		b = appendWord(b, v.End)
	}
	return appendSeal(b, stream)
}

func DecodeCommit(stream replication.StreamID, value []byte) (CommitValue, error) {
	v := CommitValue{End: UnknownEnd}
	body, err := checkSeal(stream, value, commitVersion)
	if err != nil {
		return v, err
	}
	if len(body) != 8 && len(body) != 2*8 {
		return v, fmt.Errorf("commit of %d bytes", len(body))
	}
	f := codec.NewDecoder(body)
	v.Commit = word[replication.EntryID](&f)
	if f.More() {
		v.End = word[replication.EntryID](&f)
	}
	return v, nil
}
