package store_test

import (
	"errors"
	"reflect"
	"testing"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication/node"
)

// An uncached scan must return what any scan does, and leave its packs out of the block cache.
func TestUncachedScan(t *testing.T) {
	fs := flushed(t)
	for _, descending := range []bool{false, true} {
		s := open(t, fs)
		run := node.ScanRequest{Stream: 1, From: 7, To: 1990, Descending: descending, Uncached: true}
		got, err := storetest.Collect(s.Scan(run))
		check(t, err)
		without := s.Metrics().BlockCache.Size
		run.Uncached = false
		want, err := storetest.Collect(s.Scan(run))
		check(t, err)
		if with := s.Metrics().BlockCache.Size; !reflect.DeepEqual(got, want) || without > with/4 {
			t.Errorf("%+v: %d of %d entries; %d bytes were cached, and %d by a plain scan", run, len(got), len(want), without, with)
		}
		closeStore(t, s)
	}
}

// An uncached scan must report a damaged block, and have its file replaced.
func TestUncachedScanDamaged(t *testing.T) {
	fs := flushed(t)
	damageTable(t, fs)
	s := open(t, fs)
	defer closeStore(t, s)
	_, err := storetest.Collect(s.Scan(node.ScanRequest{Stream: 1, From: 1, To: 2000, Uncached: true}))
	if bad, ok := errors.AsType[*store.CorruptError](err); !ok || bad.Entry < 900 || bad.Entry > 1000 || s.DamageFound() != 1 {
		t.Errorf("entry 1000 is damaged; found %d damaged files, and error %v", s.DamageFound(), err)
	}
	if got, err := storetest.Collect(s.Scan(node.ScanRequest{Stream: 1, From: 1101, To: 2000, Uncached: true})); len(got) != 900 {
		t.Errorf("%d entries after the damage: %v", len(got), err)
	}
}

// An open scan must keep its files, even if the stream is dropped and compacted away.
func TestUncachedScanOutlastsDrop(t *testing.T) {
	s := open(t, flushed(t))
	defer closeStore(t, s)
	scan := s.Scan(node.ScanRequest{Stream: 1, From: 1, To: 2000, Uncached: true})
	check(t, errors.Join(s.Drop(1), s.Flush(), s.Compact()))
	if got, err := storetest.Collect(scan); len(got) != 2000 {
		t.Errorf("%d entries: %v", len(got), err)
	}
}
