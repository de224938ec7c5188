package node

import (
	"runtime"
	"testing"
	"weak"

	"github.com/walle-log/walle/replication"
)

// TestDiskQueueKeepsNoEntries fails if an entry stays in memory after it has waited behind another batch while the queue grew.
func TestDiskQueueKeepsNoEntries(t *testing.T) {
	const entryBytes = 1 << 10
	q := newDiskQueue(entryBytes)
	var entries []weak.Pointer[byte]
	put := func(count int) {
		jobs := make([]diskJob, count)
		for i := range jobs {
			data := make([]byte, entryBytes)
			entries = append(entries, weak.Make(&data[0]))
			jobs[i] = diskJob{owner: new(replica), write: replication.Write{Entries: []replication.Entry{{Data: data}}}}
		}
		q.put(jobs)
	}
	apply := func(spare []diskJob) []diskJob { // as disk.run does
		jobs, _ := q.take(spare)
		clear(jobs)
		q.release()
		return jobs
	}

	put(2)
	first := apply(nil)
	put(1)
	second := apply(apply(nil)) // by another goroutine
	runtime.GC()
	for i, entry := range entries {
		if entry.Value() != nil {
			t.Errorf("entry %d is still in memory", i)
		}
	}
	runtime.KeepAlive([]any{q, first, second})
}
