package grace

import (
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/engine/store/memstore"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// disk is a storage in which each entry takes one byte.
type disk struct {
	memstore.Store
	free atomic.Uint64
}

func (d *disk) Space() node.Space { return node.Space{Free: d.free.Load(), Total: 10000, Reserve: 200} }

func (d *disk) DiskUsage(id replication.StreamID) (uint64, error) {
	return d.SizeOf(id, 1, math.MaxInt64)
}

func (d *disk) SizeOf(id replication.StreamID, from, to replication.EntryID) (n uint64, _ error) {
	scan := d.Scan(node.ScanRequest{Stream: id, From: from, To: to})
	for scan.Next() {
		n++
	}
	return n, scan.Close()
}

const period = DefaultPeriod

type clock struct{}

func (clock) Now() replication.Time { return replication.Time(time.Now().UnixNano()) }
func (clock) Wall() int64           { return time.Now().UnixMicro() }

// fixture has a node that may hide 100 entries. The tens of a stream's id are its owner.
type fixture struct {
	*testing.T
	disk   disk
	keeper *Keeper
}

func play(t *testing.T, script func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{T: t}
		f.disk.free.Store(1000)
		f.start()
		script(f)
	})
}

func (f *fixture) start() {
	f.keeper = New(Config{Storage: &f.disk, Clock: clock{}, Period: period, OnTrim: func(replication.StreamID) {},
		Owner: func(id replication.StreamID) uint32 { return uint32(id / 10) }})
	go f.keeper.Run(f.Context())
}

func (f *fixture) write(w replication.Write) {
	w.State = &replication.State{First: max(w.Below, 1), History: make(replication.History, 1)}
	if _, err := f.keeper.Apply([]replication.Write{w}, true); err != nil {
		f.Fatal(err)
	}
}

// fill makes a stream of 100 entries that is being read.
func (f *fixture) fill(id replication.StreamID) {
	f.write(replication.Write{Stream: id, Entries: (&storetest.Log{Term: 1}).Noise(100, 1)})
	f.keeper.NoteRead(id)
}

func (f *fixture) trim(id replication.StreamID, entries replication.EntryID) {
	f.write(replication.Write{Stream: id, Below: entries + 1, Intact: true})
}

func (f *fixture) wantStored(id replication.StreamID, after time.Duration, want uint64) {
	f.Helper()
	time.Sleep(after)
	synctest.Wait()
	if got, _ := f.disk.DiskUsage(id); got != want {
		f.Errorf("stream %d has %d entries on the disk, want %d", id, got, want)
	}
}

// Each trim has its own period, and hidden entries count for no quota.
func TestPeriod(t *testing.T) {
	play(t, func(f *fixture) {
		f.fill(1)
		f.trim(1, 10)
		f.wantStored(1, period-time.Minute, 100)
		f.trim(1, 20)
		if size, _ := f.keeper.Visible().(visible).DiskUsage(1); size != 80 {
			f.Errorf("80 entries count as %d", size)
		}
		f.wantStored(1, time.Minute, 90)
		f.wantStored(1, period, 80)
		f.trim(1, 30) // nobody has read it lately
		f.wantStored(1, firstReaderWait+sweepEvery, 70)
	})
}

// A transaction must find its entries for ten minutes, even if their trim has joined a run from before its snapshot.
func TestTenMinutes(t *testing.T) {
	play(t, func(f *fixture) {
		f.fill(1)
		f.trim(1, 10)
		time.Sleep(runSpan - time.Millisecond)
		snapshot := clock{}.Wall()
		time.Sleep(time.Microsecond)
		f.trim(1, 20)
		time.Sleep(10*time.Minute + time.Second)
		f.trim(1, 30)
		f.wantStored(1, 0, 100)
		if first := f.keeper.FirstAt(1, snapshot); first != 11 {
			f.Errorf("the snapshot begins at %d", first)
		}
		f.wantStored(1, 30*time.Second, 80)
	})
}

// Entries that a new writer's log replaces may never have been committed.
func TestOnlyIntactEntries(t *testing.T) {
	play(t, func(f *fixture) {
		f.fill(1)
		f.write(replication.Write{Stream: 1, Below: 11})
		f.wantStored(1, 0, 90)
	})
}

func TestCaps(t *testing.T) {
	play(t, func(f *fixture) {
		for _, c := range []struct {
			id      replication.StreamID
			trimmed replication.EntryID
			stored  uint64
		}{{1, 30, 100}, {2, 40, 60}, {11, 40, 100}, {21, 45, 55}} { // 2 exceeds its owner's cap, and 21 the node's
			f.fill(c.id)
			f.trim(c.id, c.trimmed)
			f.wantStored(c.id, sweepEvery, c.stored)
		}
		f.wantStored(1, 0, 100)
		f.disk.free.Store(799)
		f.wantStored(1, sweepEvery, 70)
		f.trim(11, 41)
		f.wantStored(11, 0, 59)
	})
}

// The erasure of a dropped replica's entries must not hit its successor, which may begin lower after a recovery.
func TestDrop(t *testing.T) {
	play(t, func(f *fixture) {
		f.fill(1)
		f.trim(1, 10)
		if err := f.keeper.Drop(1); err != nil {
			f.Fatal(err)
		}
		f.fill(1)
		f.wantStored(1, 2*period, 100)
	})
}

func TestRestart(t *testing.T) {
	play(t, func(f *fixture) {
		f.disk.free.Store(9000)
		f.fill(1)
		f.trim(1, 100)
		f.wantStored(1, 0, 100)
		f.start()
		if l, _, err := f.keeper.Load(1); l.Tail != nil || err != nil {
			f.Errorf("an empty log ends with %v, %v", l.Tail, err)
		}
		f.wantStored(1, 0, 0)
	})
}

func TestFirstAt(t *testing.T) {
	play(t, func(f *fixture) {
		began := clock{}.Wall()
		f.fill(1)
		time.Sleep(2 * time.Microsecond)
		f.trim(1, 10)
		for i, want := range []replication.EntryID{0, 1, 1, 11} {
			if got := f.keeper.FirstAt(1, began+int64(i)-1); got != want {
				f.Errorf("after %d µs: %d, want %d", i-1, got, want)
			}
		}
	})
}

// A first reader may come just after a trim. Without one, the entries must go within seconds.
func TestTrimAwaitsFirstReader(t *testing.T) {
	play(t, func(f *fixture) {
		f.fill(1)
		f.wantStored(1, 2*period, 100)
		f.trim(1, 10)
		f.wantStored(1, firstReaderWait+sweepEvery, 90)
		f.trim(1, 20)
		f.wantStored(1, firstReaderWait-2*sweepEvery, 90)
		f.keeper.NoteRead(1)
		f.wantStored(1, period-time.Minute, 90)
	})
}

// However often a stream is trimmed, a first reader must find out where it began some seconds ago.
func TestFrequentTrims(t *testing.T) {
	play(t, func(f *fixture) {
		f.write(replication.Write{Stream: 1})
		began := clock{}.Wall()
		for n := range replication.EntryID(4 * historyMax) {
			time.Sleep(time.Millisecond)
			f.trim(1, n+1)
		}
		if first := f.keeper.FirstAt(1, began); first != 1 {
			f.Errorf("the stream began at %d", first)
		}
		time.Sleep(2 * firstReaderWait)
		f.trim(1, 5*historyMax)
		if first := f.keeper.FirstAt(1, began); first != 0 {
			f.Errorf("the history is never shortened: the stream began at %d", first)
		}
	})
}

// A replica must remember that it was dated ahead, whether it has written that entry or found it at its start.
func TestLead(t *testing.T) {
	play(t, func(f *fixture) {
		entries := (&storetest.Log{Term: 1}).Noise(1, 1)
		entries[0].AppendedAt = time.Now().Add(time.Minute).UnixMicro()
		f.write(replication.Write{Stream: 1, Entries: entries})
		writer, then := f.keeper, clock{}.Wall()
		f.start()
		if _, _, err := f.keeper.Load(1); err != nil {
			f.Fatal(err)
		}
		f.wantStored(1, 2*time.Minute, 1)
		for _, k := range []*Keeper{writer, f.keeper} {
			if was, is := k.LeadAt(1, then), k.LeadAt(1, clock{}.Wall()); was != time.Minute || is != 0 {
				f.Errorf("the lead was %v, and is %v", was, is)
			}
		}
	})
}
