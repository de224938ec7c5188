package object

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/walle-log/walle/replication"
)

// Name identifies an object among those of its stream. It includes a checksum of the content, so writing an object
// twice does no harm.
type Name struct {
	First, Last replication.EntryID
	Chain       replication.Chain        // the chain of entry Last
	Base        replication.Chain        // the chain of the entry before First
	From, Until int64                    // when First and Last were appended, in µs since 1970
	Recovered   replication.ConfigNumber // the stream's Recovered number when the entries were read
	Size        int64                    // the size of the object, in bytes
	Frames      int64
	Prev        uint64 // the Sum of the stream's previous object; 0 if there is none
	Sum         uint64 // the checksum of the index
}

// String returns the name as a store has it. Names sort by First.
func (n Name) String() string {
	return fmt.Sprintf("%s-%d-%x-%x-%x-%x-%x-%x-%x-%x-%x", Prefix(n.First), uint64(n.Last), uint64(n.Chain),
		uint64(n.From), uint64(n.Until), uint64(n.Recovered), n.Size, n.Frames, n.Prev, n.Sum, uint64(n.Base))
}

// Prefix returns a string that sorts before the names of all objects that begin at or after an entry, and after the
// names of all other objects.
func Prefix(first replication.EntryID) string { return fmt.Sprintf("%019d", uint64(first)) }

// ParseName is the inverse of Name.String; ok is false for any other text.
func ParseName(text string) (n Name, ok bool) {
	var v [11]uint64
	for i, field := range strings.SplitN(text, "-", len(v)) {
		base := 16
		if i < 2 {
			base = 10
		}
		v[i], _ = strconv.ParseUint(field, base, 64) // the comparison below finds errors
	}
	n = Name{
		First: replication.EntryID(v[0]), Last: replication.EntryID(v[1]), Chain: replication.Chain(v[2]),
		From: int64(v[3]), Until: int64(v[4]), Recovered: replication.ConfigNumber(v[5]),
		Size: int64(v[6]), Frames: int64(v[7]), Prev: v[8], Sum: v[9], Base: replication.Chain(v[10]),
	}
	return n, n.valid() && n.String() == text
}

// maxBytes is more than an object or a frame can have. It bounds what damage can make a reader allocate.
const maxBytes = 256 << 20

func (n Name) valid() bool {
	return 0 < n.First && n.First <= n.Last && 0 < n.Frames && n.Frames < n.Size && n.Size <= maxBytes && n.Index().Offset > 0
}

// Range is a part of an object, in bytes.
type Range struct{ Offset, Length int64 }

// Of returns that part of a whole object.
func (r Range) Of(data []byte) []byte { return data[r.Offset : r.Offset+r.Length] }

// Index returns where the index is.
func (n Name) Index() Range {
	length := headerSize + n.Frames*frameSize
	return Range{n.Size - length, length}
}
