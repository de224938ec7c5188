package keys

import (
	"context"
	"encoding/binary"
	"math"
	"slices"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/replication"
)

// Near is the distance between two versions of a key up to which it is cheaper to read the entries in between than to
// search the index. Seek stops bisecting at this distance.
const Near = 64

// History identifies the entries of one key in a shared stream. Their versions rise from each entry to the next,
// since a key begins again at version 1 only after all its entries are trimmed.
type History struct {
	Stream        replication.StreamID
	Config        replication.Configuration
	Key           []byte // as rows store it
	KeyColumn     int    // numbered as for row.Field
	VersionColumn int
	Pin           *engine.Pin // may be nil
}

// Bracket is the range of entries in which a version of a key lies. The key has at most Near entries in
// After+1..Through.
type Bracket struct {
	// After is an entry such that the key has at least one version up to that entry, and none of those versions is
	// above the sought one. It is 0 if no such entry was found.
	After replication.EntryID
	// Through is an entry after which the key has only later versions than the one that was sought. It may be below
	// the stream's first entry.
	Through replication.EntryID
}

// Seek finds the range of entries in which a version of a key lies, by bisection within the given bounds. The first
// look-up is for the latest entry, which is enough for a short history.
func (x *Index) Seek(ctx context.Context, h History, version int64, within engine.Bounds) (Bracket, error) {
	found := Bracket{Through: within.Commit}
	// The variables below and above hold the nearest known versions before and after the entries that remain to be
	// searched.
	below, above := int64(0), int64(math.MaxInt64)
	left := span{max(within.First, 1), within.Commit}
	near := int64(Near)
	if x.lost(h.Stream) != nil { // a loose bracket could include abandoned entries that the caller does not need
		near = 0
	}
	for middle := left.high; !left.empty() && above-below > near; middle = left.low + (left.high-left.low)/2 {
		id, v, err := x.latest(ctx, h, span{left.low, middle})
		switch {
		case err != nil:
			return Bracket{}, err
		case id == 0:
			left.low = middle + 1
		case v <= version:
			left.low, below, found.After = middle+1, v, id
		default:
			left.high, above, found.Through = id-1, v, id-1
		}
	}
	if near == 0 { // abandoned entries between two versions can only have versions between those
		exact := found
		if below == version {
			exact.Through = found.After
		}
		if above-1 == version {
			exact.After = found.Through
		}
		return exact, nil
	}
	return found, nil
}

// latest returns the last entry of a history within s that is not abandoned, and its version; 0 if there is none.
func (x *Index) latest(ctx context.Context, h History, s span) (id replication.EntryID, version int64, err error) {
	for _, run := range slices.Backward(x.lost(h.Stream).Runs(s.low, s.high)) {
		if id, version, err = x.latestOfRun(ctx, h, span{run.First, run.Last}); id != 0 || err != nil {
			break
		}
	}
	return id, version, err
}

func (x *Index) latestOfRun(ctx context.Context, h History, s span) (id replication.EntryID, version int64, err error) {
	read := engine.ReadRequest{Stream: h.Stream, Config: h.Config, To: s.high, Descending: true, Few: 1, Pin: h.Pin}
	scan := x.ReadWithin(Request{ReadRequest: read, Column: h.KeyColumn, Keys: [][]byte{h.Key}},
		engine.Bounds{First: s.low, Commit: s.high})
	defer scan.Close()
	if !scan.Next(ctx) {
		return 0, 0, scan.Err()
	}
	e := scan.Entry()
	field, _ := row.Field(e.Data, h.VersionColumn)
	if len(field) != 8 {
		return 0, 0, &engine.Error{Op: "read", Stream: h.Stream, Kind: engine.KindCorrupt, Entry: e.ID}
	}
	return e.ID, int64(binary.BigEndian.Uint64(field)), nil
}
