package segment

import (
	"bytes"
	"encoding/binary"
	"errors"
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
	for _, whole := range []Segment{{Stream: 1}, {Stream: 1, Index: 7, Summarized: 8}, {Stream: 1, Index: 7, Summarized: 8, Gaps: MaxGaps, Width: 1}} {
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
				hash, rank := binary.LittleEndian.AppendUint64(nil, uint64(v.Hash))[offsetBytes:], v.Rank.Bytes()
				if id < first && (bytes.Contains(file, hash) || bytes.Contains(file, rank[:len(hash)])) {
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

// A cut file and one that is built again have the same name. A mix of their blocks must hide no entry.
func TestMixOfCutAndRebuilt(t *testing.T) {
	const first, last = 2, 119 // 15 summaries and the one above them do not fit into a block
	valueOf := func(id replication.EntryID) *Value {
		return &Value{HasHash: true, Hash: 1 << offsetBits, HasRank: true, Rank: Rank{uint64(id % 4)}}
	}
	dir := Disk(t.TempDir())
	build := func(after replication.EntryID) Segment {
		draft := NewDraft(Segment{Stream: 1, Index: 7, Summarized: 8, Gaps: MaxGaps, After: replication.Position{ID: after}}, 0)
		for id := after + 1; id <= last; id++ {
			draft.Add(replication.Position{ID: id}, valueOf(id))
		}
		if err := draft.Write(dir); err != nil {
			t.Fatal(err)
		}
		return draft.Segment
	}
	path := dir.path(build(first - 1).Name())
	rebuilt, _ := os.ReadFile(path)
	rest, err := Cut(t.Context(), dir, build(0), first)
	mixed, _ := os.ReadFile(path)
	copy(mixed, rebuilt[:len(rebuilt)-blockBytes])
	if err := errors.Join(err, os.WriteFile(path, mixed, 0o600)); err != nil {
		t.Fatal(err)
	}
	r := newReader(dir, rest, nil)
	for id := rest.First(); id <= last; id++ {
		if !finds(r, id, valueOf(id)) {
			t.Fatalf("entry %d is not found", id)
		}
	}
	if err := r.Close(); err != nil {
		t.Error(err)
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
	return inRange && slices.Contains(r.Append(nil, v.Hash, first, last, int(last), false), id)
}
