package storetest

import (
	"testing"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Spoil stores an entry again with changed data, so that the storage's own checksums are right.
func Spoil(t testing.TB, s node.Storage, stream replication.StreamID, id replication.EntryID) {
	t.Helper()
	list, err := Collect(s.Scan(node.ScanRequest{Stream: stream, From: id, To: id}))
	if err != nil || len(list) != 1 {
		t.Fatalf("entry %d of stream %d: %v, %v", id, stream, list, err)
	}
	list[0].Data[0]++
	p, err := s.Apply([]replication.Write{{Stream: stream, Entries: list}}, true)
	if err == nil {
		err = p.Wait()
	}
	if err != nil {
		t.Fatal(err)
	}
}
