package store_test

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
	"github.com/walle-log/walle/tools/longtest"
)

var replaySeeds = flag.Uint64("replay-seeds", 20, "how many histories TestReplayOverDamage_Slow tries")

// After a flipped bit in any table or blob file, a replay may leave a replica damaged, but never with an older
// promise, another end of its log, or an entry that was truncated.
func TestReplayOverDamage_Slow(t *testing.T) {
	longtest.Slow(t)
	for seed := range *replaySeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			fs, random := vfs.NewMem(), rand.New(rand.NewPCG(seed, 0))
			logs := writeRandomLogs(t, fs, random)
			flipRandomBit(t, fs, random)
			for range 2 {
				s, err := store.Open(store.Config{Dir: "data", FS: fs})
				if _, refused := errors.AsType[*datadir.Error](err); refused {
					t.Skip(err)
				}
				check(t, err)
				for _, l := range logs {
					l.compare(t, s)
				}
				closeStore(t, s)
			}
		})
	}
}

func writeRandomLogs(t *testing.T, fs vfs.FS, random *rand.Rand) []*randomLog {
	s := openWith(t, store.Config{FS: fs})
	defer closeStore(t, s)
	logs := []*randomLog{{stream: 1}, {stream: 2}, {stream: 3}, {stream: 4}}
	for _, l := range logs {
		writeSoon(t, s, l.begin())
	}
	for range 40 {
		switch n := random.IntN(20); {
		case n == 0:
			t.Log("checkpoint")
			check(t, s.Checkpoint())
		case n < 4:
			t.Log("flush")
			check(t, s.FlushMemtables())
		default:
			w := logs[random.IntN(len(logs))].next(random)
			t.Logf("stream %d: above %d, below %d, entries %v", w.Stream, w.Above, w.Below, storetest.Ranges(w.Entries))
			writeSoon(t, s, w)
		}
	}
	return logs
}

func flipRandomBit(t *testing.T, fs vfs.FS, random *rand.Rand) {
	names, err := fs.List("data/db")
	check(t, err)
	names = slices.DeleteFunc(names, func(name string) bool { return !storetest.IsDataFile(name) })
	slices.Sort(names)
	name := names[random.IntN(len(names))]
	path, content := newestFile(t, fs, name)
	at := random.IntN(len(content))
	t.Logf("byte %d of %d in %s of %v", at, len(content), name, names)
	content[at] ^= 1
	overwrite(t, fs, path, content)
}

// randomLog is a replica that appends, trims and truncates.
type randomLog struct {
	stream  replication.StreamID
	source  storetest.Log
	state   replication.State
	entries []replication.Entry // from entry 1 on
}

func (l *randomLog) begin() replication.Write {
	l.source.Term = 1
	l.state = replication.State{First: 1, Promised: 1, History: replication.History{{Term: 1, Start: 1}}}
	l.entries = l.source.Marked(3, 100)
	return replication.Write{Stream: l.stream, State: new(l.state), Entries: l.entries}
}

func (l *randomLog) next(random *rand.Rand) replication.Write {
	at := l.state.First + replication.EntryID(random.IntN(len(l.entries)-int(l.state.Base.ID)))
	switch n := random.IntN(6); {
	case n == 0:
		l.state.Promised++
		l.entries, l.source.Prev, l.source.Term = l.entries[:at], l.entries[at-1].Position(), l.state.Promised
		kept := slices.DeleteFunc(l.state.History, func(s replication.Segment) bool { return s.Start > at })
		l.state.History = append(kept, replication.Segment{Term: l.state.Promised, Start: at + 1})
		return replication.Write{Stream: l.stream, State: new(l.state), Truncate: true, Above: at}
	case n == 1 && at > 1:
		l.state.First, l.state.Base = at, l.entries[at-2].Position()
		return replication.Write{Stream: l.stream, State: new(l.state), Below: at, Commit: at - 1}
	}
	added := l.source.Marked(1+random.IntN(5), 100+random.IntN(8000))
	l.entries = append(l.entries, added...)
	return replication.Write{Stream: l.stream, Entries: added}
}

func (l *randomLog) compare(t *testing.T, s *store.Store) {
	got, ok, err := s.Load(l.stream)
	if errors.Is(err, node.ErrDamaged) {
		return
	}
	if err != nil || !ok || got.End() != l.source.Prev || got.State.Promised != l.state.Promised || got.State.First != l.state.First {
		t.Errorf("stream %d ends at %v with %+v (%v, %v), and not at %v with %+v", l.stream, got.End(), got.State, ok, err, l.source.Prev, l.state)
	}
	for _, want := range l.entries[l.state.Base.ID:] {
		found, _ := storetest.Collect(s.Scan(node.ScanRequest{Stream: l.stream, From: want.ID, To: want.ID})) // it may be lost
		if len(found) > 0 && found[0].Position() != want.Position() {
			t.Errorf("stream %d has %v in place of %v", l.stream, found[0].Position(), want.Position())
		}
	}
}
