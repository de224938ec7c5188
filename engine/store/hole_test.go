package store_test

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// The bytes of lost entries must not be charged to the entries above them, which would be trimmed within their limit.
func TestSeekSizeAboveHole(t *testing.T) {
	const size, limit = 1000, 40_500 // it ends in the stretch with the hole, which is not the last one
	fs, log := vfs.NewMem(), storetest.Log{Term: 1}
	first := log.Noise(10, size)
	lost := first[1:]
	writeTable(t, fs, replication.Write{Stream: 1, State: inTerms(1), Entries: first[:1]})
	writeTable(t, fs, replication.Write{Stream: 1, Entries: lost})
	s := open(t, fs)
	defer closeStore(t, s)
	for range 45 {
		writeSoon(t, s, replication.Write{Stream: 1, State: inTerms(1), Entries: log.Noise(1, size)}) // a pack each
	}
	want, err := s.SeekSize(1, 1, 55, limit)
	if err != nil || want < 16 {
		t.Fatalf("the first entry within the limit is %d: %v", want, err)
	}
	if err := storetest.DamageKey(fs, "data", lost[0].Data[:32]); err != nil {
		t.Fatal(err)
	}
	if err := s.Reread(1, 1, 10); err == nil {
		t.Fatal("the damage is not found")
	}
	if left, err := storetest.Collect(s.Scan(node.ScanRequest{Stream: 1, To: storetest.AllEntries})); len(left) != 46 {
		t.Fatalf("%s are left: %v", storetest.Ranges(left), err)
	}
	if got, err := s.SeekSize(1, 1, 55, limit); got != want || err != nil {
		t.Errorf("the first entry within the limit was %d, and is %d: %v", want, got, err)
	}
}
