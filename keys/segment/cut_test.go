package segment

import (
	"bytes"
	"encoding/binary"
	"os"
	"slices"
	"testing"

	"github.com/walle-log/walle/replication"
)

// A cut segment must find every remaining entry by its hash and by its value, and have neither of an earlier one.
func TestCut(t *testing.T) {
	const last = 1200
	valueOf := func(id replication.EntryID) *Value {
		word := uint64(0xabcdef<<40 | id<<offsetBits)
		return &Value{HasHash: true, Hash: Hash(word), HasRank: true, Rank: Rank{word}, Failed: id%100 == 50}
	}
	for _, whole := range []Segment{{Stream: 1}, {Stream: 1, Index: 7, Summarized: 8}} {
		dir, draft := Disk(t.TempDir()), NewDraft(whole, 0)
		for id := replication.EntryID(1); id <= last; id++ {
			draft.Add(replication.Position{ID: id}, valueOf(id))
		}
		if err := draft.Write(dir); err != nil {
			t.Fatal(err)
		}
		for _, first := range []replication.EntryID{2, 8, 603, last} {
			rest, err := Cut(t.Context(), dir, draft.Segment, first)
			if err != nil {
				t.Fatal(err)
			}
			if failed := int(last+50-first) / 100; whole.Index != Key && rest.Failures.Count != failed {
				t.Errorf("from %d: %d failed entries, want %d", first, rest.Failures.Count, failed)
			}
			file, _ := os.ReadFile(dir.path(rest.Name()))
			rest, _ = Parse(rest.Name())
			r := newReader(dir, rest, nil)
			for id := replication.EntryID(1); id <= last; id++ {
				v := valueOf(id)
				if id < first && bytes.Contains(file, binary.LittleEndian.AppendUint64(nil, uint64(v.Hash))[offsetBits/8:]) {
					t.Fatalf("from %d: the file has entry %d", first, id)
				}
				if id >= first && !finds(r, id, v) {
					t.Fatalf("from %d: entry %d is not found", first, id)
				}
			}
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func finds(r *Reader, id replication.EntryID, v *Value) bool {
	first, last := r.segment.First(), r.segment.Last.ID
	if v.Failed {
		v.Hash = FailedHash
	}
	inRange := r.segment.Summarized == 0
	if !inRange {
		r.Overlapping(Range{Low: v.Rank, High: v.Rank}, first, last, false, func(from, to replication.EntryID) bool {
			inRange = from <= id && id <= to
			return !inRange
		})
	}
	return inRange && slices.Contains(r.Append(nil, v.Hash, first, last, 100, false), id)
}
