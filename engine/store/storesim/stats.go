package storesim

import (
	"fmt"
	"io"
	"reflect"
	"sync/atomic"
)

// Stats counts events in the storages of many worlds, which may run at the same time.
type Stats struct {
	Opens, Batches, Syncs           atomic.Uint64
	CutCheckpoints                  atomic.Uint64 // crashes at a chosen step of a checkpoint, or of the journal's beginning
	CutPurges                       atomic.Uint64 // crashes at a chosen step of a purge
	Crashes, Stops                  atomic.Uint64 // ends of the process without and with a clean Close
	Lost, Kept                      atomic.Uint64 // unsynced batches that a crash lost, or kept
	Torn, Garbled                   atomic.Uint64 // files whose unsynced end was torn, or garbled
	Breaks, Failures, FailedOpens   atomic.Uint64
	Rotten, Tables, DamagedInTables atomic.Uint64 // damaged entries, damaged tables, entries in those
	TablesSpared                    atomic.Uint64 // damage that was undone, because it hit an entry that no other member had
}

// Write prints all counters.
func (s *Stats) Write(out io.Writer) {
	v := reflect.ValueOf(s).Elem()
	for i := range v.NumField() {
		n := v.Field(i).Addr().Interface().(*atomic.Uint64).Load()
		fmt.Fprintf(out, "%-44s %14d\n", "storage: "+v.Type().Field(i).Name, n)
	}
}
