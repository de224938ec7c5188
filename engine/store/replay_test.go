package store_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
)

func firstEntry(stream replication.StreamID) replication.Write {
	log := storetest.Log{Term: replication.Term(stream)}
	return replication.Write{Stream: stream, State: inTerms(1), Entries: log.Marked(1, 100)}
}

// flipInNewest changes a byte of the newest table or blob file; a negative offset counts from its end.
func flipInNewest(t *testing.T, fs vfs.FS, suffix string, offset int) {
	path, content := newestFile(t, fs, suffix)
	content[(len(content)+offset)%len(content)] ^= 1
	overwrite(t, fs, path, content)
}

// A truncation, which a replay may repeat, must not take its last entry for lost because a block around it is damaged.
func TestTruncationWithinDamagedBlock(t *testing.T) {
	fs, log := vfs.NewMem(), storetest.Log{Term: 1}
	writeTable(t, fs, replication.Write{Stream: 2, State: inTerms(1), Entries: log.Next(5)}, replication.Write{Stream: 2, Entries: log.Next(5)})
	writeTable(t, fs, replication.Write{Stream: 1, State: inTerms(1), Entries: (&storetest.Log{Term: 1}).Sized(20, 30_000)})
	writeTable(t, fs, replication.Write{Stream: 1, Below: 21}, firstEntry(3)) // a range deletion, which is in no block
	flipInNewest(t, fs, ".sst", 20)
	s := open(t, fs)
	defer closeStore(t, s)
	writeSoon(t, s, replication.Write{Stream: 2, State: inTerms(1), Truncate: true, Above: 5})
	wantEntries(t, s, 2, "1-5")
}

// Stream 2 is in the middle of its replay, behind what Pebble has, when a damaged file of stream 1 is replaced.
func TestDamageDuringReplay(t *testing.T) {
	fs, log := vfs.NewMem(), storetest.Log{Term: 1}
	writeTable(t, fs, replication.Write{Stream: 2, State: inTerms(1), Entries: log.Next(10)})
	s := openWith(t, store.Config{FS: fs})
	writeSoon(t, s, replication.Write{Stream: 2, Commit: 10, Below: 1})
	check(t, s.Checkpoint())
	writeSoon(t, s, replication.Write{Stream: 2, Entries: log.Next(10)})
	writeSoon(t, s, firstEntry(1))
	check(t, s.FlushMemtables())
	flipInNewest(t, fs, ".blob", 20)
	writeSoon(t, s, replication.Write{Stream: 2, Entries: log.Next(10)})
	_, err := s.SeekSize(2, 1, 30, 1<<20) // closes the pack, which the replay does not
	check(t, err)
	check(t, s.FlushMemtables())
	writeSoon(t, s, replication.Write{Stream: 2, Entries: log.Next(10)})
	closeStore(t, s)

	s = open(t, fs)
	defer closeStore(t, s)
	if s.DamageFound() == 0 {
		t.Fatal("the replay has not met the damage")
	}
	wantEntries(t, s, 1, "1")
	wantEntries(t, s, 2, "1-40")
}

// The end of an idle stream must stay on record through a replay without its entries.
func TestIdleStreamKeepsItsEnd(t *testing.T) {
	fs := vfs.NewMem()
	writeTable(t, fs, replication.Write{Stream: 2, State: inTerms(1), Entries: (&storetest.Log{Term: 1}).Next(5)})
	writeTable(t, fs, replication.Write{Stream: 2, Commit: 5}, firstEntry(1), firstEntry(3))
	flipInNewest(t, fs, ".sst", -1)
	s := open(t, fs)
	defer closeStore(t, s)
	_, _, err := s.Load(2)
	check(t, err)
}

// An operator removes the seal to start with a journal that was cut. That must not pass in silence.
func TestStartWithoutSealWarns(t *testing.T) {
	fs := vfs.NewMem()
	closeStore(t, open(t, fs))
	for _, want := range []bool{false, true} {
		var log strings.Builder
		closeStore(t, openWith(t, store.Config{FS: fs, Logger: slog.New(slog.NewTextHandler(&log, nil))}))
		if strings.Contains(log.String(), "may be incomplete") != want {
			t.Errorf("with a warning expected (%v), the log has %q", want, &log)
		}
		check(t, fs.Remove("data/db/SYNCED"))
	}
}
