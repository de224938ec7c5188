package store_test

import (
	"errors"
	"testing"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication/node"
)

// Damage behind a cached block must be found before other nodes delete their copies.
func TestRereadBypassesCache(t *testing.T) {
	fs := flushed(t)
	s := open(t, fs)
	defer closeStore(t, s)
	entries, err := storetest.Collect(s.Scan(node.ScanRequest{Stream: 1, From: 1, To: storetest.AllEntries}))
	if err != nil {
		t.Fatal(err)
	}
	last := entries[len(entries)-1].ID
	if err := s.Reread(1, 1, last); err != nil {
		t.Fatalf("intact entries: %v", err)
	}
	damageTable(t, fs)
	if _, corrupt := errors.AsType[*store.CorruptError](s.Reread(1, 1, last)); !corrupt {
		t.Error("the damage is not found")
	}
}
