package journal

import (
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// scene is a journal on a disk in memory, and the part of its user.
type scene struct {
	*testing.T
	mem    *vfs.MemFS
	dir    Dir
	w      *Writer
	saved  Start
	sealed uint64
	before func(errorfs.Op) error // of each operation of the disk
}

func newScene(t *testing.T) *scene {
	s := &scene{T: t, mem: vfs.NewCrashableMem(), before: func(errorfs.Op) error { return nil }}
	s.dir = Dir{FS: errorfs.Wrap(s.mem, errorfs.InjectorFunc(func(op errorfs.Op) error { return s.before(op) })), Path: "/"}
	s.begin(s.dir.Create(100))
	return s
}

func (s *scene) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *scene) begin(at Start, err error) {
	s.must(err)
	s.saved = at
	s.w, err = s.dir.NewWriter(at)
	s.must(err)
}

func (s *scene) append(records ...string) {
	for _, record := range records {
		s.w.Append(func(b []byte) []byte { return append(b, record...) })
	}
}

// frame writes records as one frame.
func (s *scene) frame(records ...string) {
	s.append(records...)
	s.must(s.w.Sync(s.w.End()))
}

func (s *scene) rotate() Start {
	next, err := s.w.Rotate()
	s.must(err)
	return next
}

// edit changes the file of a segment durably.
func (s *scene) edit(segment uint64, change func([]byte) []byte) {
	f, err := s.mem.Open(s.dir.pathOf(segment))
	s.must(err)
	content, err := io.ReadAll(f)
	s.must(errors.Join(err, f.Close()))
	f, err = s.mem.Create(s.dir.pathOf(segment), vfs.WriteCategoryUnspecified)
	s.must(err)
	_, err = f.Write(change(content))
	s.must(errors.Join(err, f.Sync(), f.Close(), s.dir.syncNames()))
}

func (s *scene) flip(segment uint64, at int) {
	s.edit(segment, func(b []byte) []byte { b[at] ^= 1; return b })
}

// expect compares the records that a power failure would leave; "damaged" if the journal would be refused.
func (s *scene) expect(want string) {
	s.Helper()
	dir, got := Dir{FS: s.mem.CrashClone(vfs.CrashCloneCfg{}), Path: "/"}, []string{"damaged"}
	next, err := dir.Check(s.saved, s.sealed)
	if err == nil {
		got = nil
		s.must(dir.Replay(s.saved, next.Record, func(record []byte) error {
			got = append(got, string(record))
			return nil
		}))
	}
	if strings.Join(got, " ") != want {
		s.Fatalf("found %.20q (%v), want %q", got, err, want)
	}
}

func TestReplayBeginsAtSavedStart(t *testing.T) {
	s := newScene(t)
	s.expect("")
	s.frame("a", "b")
	s.append("c")
	s.expect("a b")
	next := s.rotate()
	s.frame("d")
	s.expect("a b c d")
	s.saved = next
	s.expect("d")
	s.append("e")
	s.must(s.w.Close())
	s.expect("d e")
}

// J1: a power failure may destroy every page that is being written.
func TestSyncedPagesAreNotWrittenAgain(t *testing.T) {
	s := newScene(t)
	s.frame("a")
	var offset int64
	s.before = func(op errorfs.Op) error {
		offset = max(offset, op.Offset)
		return nil
	}
	s.frame("b")
	s.edit(0, func(b []byte) []byte { clear(b[offset&^4095:]); return b })
	s.expect("a")
}

// J2, for each byte of a frame, within a file and across both.
func TestOnlyLastFrameMayBeTorn(t *testing.T) {
	s := newScene(t)
	s.frame("a")
	s.frame("b")
	s.rotate()
	s.frame("c")
	s.frame("d")
	for frame, want := range []string{"damaged", "damaged", "damaged", "a b c"} {
		for at := range headerSize + lengthSize + 1 {
			s.flip(uint64(frame/2), frame%2*pageSize+at)
			s.expect(want)
			s.flip(uint64(frame/2), frame%2*pageSize+at)
		}
	}
}

func TestSealedFrameMustBeThere(t *testing.T) {
	s := newScene(t)
	s.frame("a")
	s.frame("b")
	s.sealed = s.w.Synced()
	s.expect("a b")
	s.edit(0, func(b []byte) []byte { return b[:pageSize] })
	s.expect("damaged")
}

func TestMissingFileIsDamage(t *testing.T) {
	for segment := range uint64(files) {
		s := newScene(t)
		s.must(errors.Join(s.mem.Remove(s.dir.pathOf(segment)), s.dir.syncNames()))
		s.expect("damaged")
	}
}

// J3: the rest of a reused file, with a record in which a user has imitated the next frame.
func TestOldContentIsNotReplayed(t *testing.T) {
	s := newScene(t)
	forged := finishFrame(append(make([]byte, headerSize), 1, 0, 0, 0, 'x'), Start{Segment: 2, Record: 103})
	s.frame(string(slices.Concat(make([]byte, pageSize-headerSize-lengthSize), forged)))
	s.frame("old")
	s.rotate()
	s.saved = s.rotate()
	s.expect("")
	s.frame("new")
	s.expect("new")
}

// J4: if the saved Start is lost, an older one must not pass for an empty journal.
func TestOutdatedStartIsDamage(t *testing.T) {
	s := newScene(t)
	s.frame("a")
	s.rotate()
	s.rotate()
	s.frame("b")
	s.expect("damaged")
}

// J5: a frame that one start has found torn must stay so, even if the disk returns it whole later.
func TestTornFrameStaysTorn(t *testing.T) {
	s := newScene(t)
	s.rotate()
	s.frame("torn")
	s.flip(1, headerSize)
	s.begin(s.dir.Check(s.saved, 0))
	s.flip(1, headerSize)
	s.expect("")
}

// Direct I/O refuses a write whose address, offset or length is not aligned.
func TestFramesOfAnySizeOnRealDisk(t *testing.T) {
	s := &scene{T: t, dir: Dir{FS: vfs.Default, Path: t.TempDir()}}
	s.begin(s.dir.Create(0))
	for size := 1; size < 1<<20; size *= 3 {
		s.frame(strings.Repeat("x", size))
	}
	s.must(s.w.Close())
	if next, err := s.dir.Check(s.saved, 0); err != nil || next.Record != 13 {
		t.Errorf("%d records of 13: %v", next.Record, err)
	}
}

// J6
func TestFailedSyncIsFinal(t *testing.T) {
	s := newScene(t)
	s.before = func(errorfs.Op) error { return errorfs.ErrInjected }
	for _, record := range []string{"a", "b"} {
		s.append(record)
		if err := s.w.Sync(s.w.End()); !errors.Is(err, errorfs.ErrInjected) {
			t.Fatalf("record %s: %v", record, err)
		}
		s.before = func(errorfs.Op) error { return nil }
	}
}

// Each caller must return with the sync that covers its records, neither earlier nor later, and get that sync's error.
func TestCallersWaitOnlyForTheirSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := newScene(t), time.Now()
		outcomes, syncs := []error{nil, errorfs.ErrInjected}, 0
		s.before = func(op errorfs.Op) error {
			if op.Kind != errorfs.OpFileSyncData {
				return nil
			}
			time.Sleep(time.Second)
			syncs++
			return outcomes[syncs-1]
		}
		var callers sync.WaitGroup
		var ends []uint64
		for i := range 20 {
			frame := i % 2
			if frame == len(ends) {
				s.append("a")
				ends = append(ends, s.w.End())
			}
			end := ends[frame]
			callers.Go(func() {
				err := s.w.Sync(end)
				if took := time.Since(began); took != time.Duration(frame+1)*time.Second || !errors.Is(err, outcomes[frame]) {
					t.Errorf("a caller in frame %d returns %v after %v", frame, err, took)
				}
			})
			synctest.Wait()
		}
		callers.Wait()
	})
}
