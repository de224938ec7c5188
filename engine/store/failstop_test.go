package store

import (
	"errors"
	"math/rand/v2"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// tight is a disk that reports a fixed number of free bytes, and has a quota that it does
// not report.
type tight struct {
	vfs.FS
	free, unreal uint64
}

func (d *tight) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: d.free + d.unreal}, nil
}

func (d *tight) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := d.FS.Create(name, c)
	return tightFile{file, d}, err
}

type tightFile struct {
	vfs.File
	disk *tight
}

func (f tightFile) Write(p []byte) (int, error) {
	if uint64(len(p)) > f.disk.free {
		return 0, syscall.ENOSPC
	}
	f.disk.free -= uint64(len(p))
	return f.File.Write(p)
}

// A compaction that finds no space must be given up without harm: no caller depends on its
// output. Any other write without space is a failure.
func TestCompactionFindsNoRoom(t *testing.T) {
	for _, test := range []struct {
		name     string
		category vfs.DiskWriteCategory
		disk     tight
		fatal    bool
	}{
		{"compaction that would use up what is left", compactionOutput, tight{free: 99}, false},
		{"compaction that comes to what is spare", compactionOutput, tight{free: 250}, false},
		{"compaction that ends in the middle", compactionOutput, tight{free: 110, unreal: 1000}, false},
		{"flush", "pebble-memtable-flush", tight{free: 110}, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := &failure{}
			test.disk.FS = vfs.NewMem()
			fs := newFailstopFS(&test.disk, f, &compactionRoom{reserve: 200})
			file, err := fs.Create("out", test.category)
			if err == nil {
				_, err = file.Write(make([]byte, 200))
				file.Close()
			}
			if failed := f.first() != nil; failed != test.fatal || failed == errors.Is(err, syscall.ENOSPC) {
				t.Fatalf("the disk has failed: %v; the writer is told %v", f.first(), err)
			}
		})
	}
}

// The cause of a failure must name the change that failed and its file, once. The write of a flush can fail as late as
// in its sync.
func TestFailureNamesTheChange(t *testing.T) {
	for _, test := range []struct {
		name string
		said error // by the operating system
		want string
	}{
		{"with a file", &os.PathError{Op: "write", Path: "1.sst", Err: syscall.ENOSPC}, "write 1.sst: no space left on device"},
		{"without a file", syscall.EIO, "sync 1.sst: input/output error"},
	} {
		t.Run(test.name, func(t *testing.T) {
			disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileWrite {
					return test.said
				}
				return nil
			}))
			failed := new(failure)
			file, err := newFailstopFS(&tableFS{FS: disk, cache: new(cachePolicy)}, failed, nil).Create("1.sst", flushOutput)
			if err != nil {
				t.Fatal(err)
			}
			_, err = file.Write([]byte("block"))
			if err = errors.Join(err, file.SyncData(), file.Close()); err != nil {
				t.Fatal(err)
			}
			if cause := failed.first(); cause == nil || cause.Error() != test.want {
				t.Errorf("the cause is %v, want %s", cause, test.want)
			}
		})
	}
}

// Pebble panics if the last write to a blob file fails, so a lack of room must be reported before or not at all.
func TestLastWriteOfBlobFile(t *testing.T) {
	disk, failed := &tight{FS: vfs.NewMem(), free: 10_000}, &failure{}
	file, err := newFailstopFS(disk, failed, &compactionRoom{reserve: 9000 * 64}).Create("1.blob", compactionOutput)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := file.Write(make([]byte, pebbleBuffer+1)); !isFull(err) {
		t.Errorf("a large write: %v", err)
	}
	if _, err := file.Write(make([]byte, pebbleBuffer)); err != nil || failed.first() != nil {
		t.Errorf("a small write: %v, %v", err, failed.first())
	}
	file.Close()
	if _, err := disk.Stat("1.blob"); err == nil {
		t.Error("the incomplete file keeps its space")
	}
}

// marked counts the files that Pebble makes for compactions.
type marked struct {
	vfs.FS
	outputs atomic.Int64
}

func (m *marked) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c == compactionOutput && strings.HasSuffix(name, ".sst") {
		m.outputs.Add(1)
	}
	return m.FS.Create(name, c)
}

// The store recognizes compactions by a category that Pebble sets, and another release of
// Pebble could change it.
func TestCompactionsAreMarked(t *testing.T) {
	fs := &marked{FS: vfs.NewMem()}
	s, err := Open(Config{Dir: "data", FS: fs, MemTableBytes: 64 << 10})
	if err != nil {
		t.Fatal(err)
	}
	e := replication.Entry{Term: 1, Data: make([]byte, 1000)}
	for fs.outputs.Load() == 0 {
		e.ID++
		rand.NewChaCha8([32]byte{byte(e.ID), byte(e.ID >> 8)}).Read(e.Data) // cannot be compressed
		if _, err := s.Apply([]replication.Write{{Stream: 1, State: &replication.State{First: 1}, Entries: []replication.Entry{e}}}, false); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// The classification of free space must change only after a clear difference.
func TestRoomOf(t *testing.T) {
	const reserve = 800
	room := node.RoomEnough
	for _, step := range []struct {
		free uint64
		want node.Room
	}{
		{10000, node.RoomEnough}, {800, node.RoomEnough}, {799, node.RoomLow}, {899, node.RoomLow}, {900, node.RoomEnough},
		{100, node.RoomLow}, {99, node.RoomNone}, {111, node.RoomNone}, {112, node.RoomLow}, {0, node.RoomNone}, {5000, node.RoomEnough},
	} {
		if room = roomOf(step.free, reserve, room); room != step.want {
			t.Fatalf("%d free: %v, want %v", step.free, room, step.want)
		}
	}
}

// The reserve must hold all writes that may be under way, and must leave most of a small
// disk free.
func TestDefaultReserve(t *testing.T) {
	for _, test := range []struct{ total, want uint64 }{
		{1 << 40, 1 << 30}, {8 << 30, 1 << 30}, {4 << 30, 512 << 20}, {300 << 20, 64 << 20}, {64 << 20, 16 << 20},
	} {
		if got := defaultReserve(test.total); got != test.want {
			t.Errorf("of %d bytes %d are kept free, want %d", test.total, got, test.want)
		}
	}
}
