package node

import (
	"errors"
	"fmt"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/replication"
)

// stutters is a storage whose first reads fail.
type stutters struct {
	Storage
	fails int
	err   error
}

func (s *stutters) Read(r replication.Read) replication.ReadDone {
	s.fails--
	if s.fails >= 0 {
		return replication.ReadDone{Err: fmt.Errorf("read: %w", s.err)}
	}
	return replication.ReadDone{}
}

// A failed read must not be taken for damage, because the replica would then give up the entry.
// It is tried again, and in the end it stops the node. Damage is reported at once.
func TestReadsFail(t *testing.T) {
	for _, test := range []struct {
		name  string
		fails int
		err   error
		told  error // to the machine
		fatal error
	}{
		{"once", 1, syscall.EIO, nil, nil},
		{"three times", 3, syscall.EMFILE, nil, nil},
		{"for good", 4, syscall.EIO, nil, syscall.EIO},
		{"damage", 1, ErrDamaged, ErrDamaged, nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := readers{storage: &stutters{fails: test.fails, err: test.err}, stopping: make(chan struct{})}
				done, err := r.read(replication.Read{Stream: 1, Ref: 5, From: 1, To: 9})
				if !errors.Is(err, test.fatal) || (err == nil) != (test.fatal == nil) {
					t.Fatalf("the node is stopped by %v", err)
				}
				if err == nil && (done.Ref != 5 || !errors.Is(done.Err, test.told) || (done.Err == nil) != (test.told == nil)) {
					t.Fatalf("the machine is told %+v", done)
				}
			})
		})
	}
}

// A node that stops does not wait for the disk.
func TestReadsEnd(t *testing.T) {
	stopping := make(chan struct{})
	close(stopping)
	r := readers{storage: &stutters{fails: 1 << 30, err: syscall.EIO}, stopping: stopping}
	if _, err := r.read(replication.Read{}); !errors.Is(err, syscall.EIO) {
		t.Fatal(err)
	}
}

// bubbleClock is the clock of a synctest bubble.
type bubbleClock struct{}

func (bubbleClock) Now() replication.Time { return replication.Time(time.Now().UnixNano()) }

func (bubbleClock) Wall() int64 { return time.Now().UnixMicro() }

// stored is a storage whose reads succeed at once.
type stored struct{ Storage }

func (stored) Read(replication.Read) replication.ReadDone {
	return replication.ReadDone{Entries: make([]replication.Entry, 1)}
}

// Background reads must reach their rate although reads and timers take time. After an idle time, they may exceed the
// rate only by rateCredit.
func TestRateCredit(t *testing.T) {
	const piece, perPiece, reads = 1000, 10 * time.Millisecond, 100
	const atRate = reads*perPiece - rateCredit
	for _, test := range []struct {
		name       string
		read, late time.Duration // how long a read takes, and how late the next one begins
		want       time.Duration // for all reads
	}{
		{"instant reads", 0, 0, atRate},
		{"slow reads", 8 * time.Millisecond, 0, atRate},
		{"late timers", 0, 3 * time.Millisecond, atRate + 3*time.Millisecond},
		{"a disk that is slower than the rate", 2 * perPiece, 0, 2 * reads * perPiece},
	} {
		r := readers{rate: piece * int(time.Second/perPiece)}
		var now replication.Time
		for range 2 {
			start := now.Add(time.Hour)
			now = start
			for range reads {
				read := now.Add(test.read)
				now = read.Add(max(0, r.ratePause(now, read, piece)) + test.late)
			}
			if took := now.Sub(start); took != test.want {
				t.Errorf("%s: %d reads take %v, want %v", test.name, reads, took, test.want)
			}
		}
	}
}

// Reads for back-fill are done at once, unless writes on this node take long. Then there is a
// pause after each, and reads whose asker has stopped waiting are skipped.
func TestBackfillStandsBack(t *testing.T) {
	for _, test := range []struct {
		name      string
		took      time.Duration // of the last batch
		age       time.Duration // of the last batch
		rate      int           // limits the bytes a second
		last      time.Duration // when the last of five reads is done
		forgotten int           // skipped reads, of thirty
	}{
		{"a node without writes", time.Second, time.Second, 0, 0, 0},
		{"a node that is not busy", pressureSlack, 0, 0, 0, 0},
		{"a busy one", pressureSlack + 2*time.Millisecond, 0, 0, 4 * 20 * time.Millisecond, 0},
		{"one that can hardly keep up", time.Second, 0, 0, 4 * maxPause, 25},
		{"a rate", 0, 0, 20 * new(replication.Entry).Size(), 4*50*time.Millisecond - rateCredit, 8},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var clock bubbleClock
				began := clock.Now()
				owner := &replica{shard: &shard{inbox: newInbox(Limits{})}}
				load := new(pressure)
				load.observe(began, began+1)
				stopping := make(chan struct{})
				defer close(stopping)
				r := readers{storage: stored{}, clock: clock, pressure: load, headroom: new(headroom), jobs: newQueue[readJob](), background: newQueue[readJob](), stopping: stopping}
				defer r.close()
				r.rate = test.rate
				go r.runBackground()
				var jobs []readJob
				for range 30 {
					jobs = append(jobs, readJob{owner: owner, read: replication.Read{Until: began.Add(time.Second)}})
				}
				write := func() { load.observe(clock.Now().Add(-test.age-test.took), clock.Now().Add(-test.age)) }
				write() // before the first read
				r.put(jobs)
				read, forgotten, last := 0, 0, replication.Time(0)
				for read+forgotten < len(jobs) {
					write()
					time.Sleep(time.Millisecond)
					for _, a := range owner.shard.inbox.take(arrivals{}).reads {
						if len(a.done.Entries) == 0 {
							forgotten++
							continue
						}
						read++
						if read == 5 {
							last = clock.Now()
						}
					}
				}
				if late := time.Duration(last - began); late < test.last || late > test.last+10*time.Millisecond || forgotten != test.forgotten {
					t.Fatalf("the fifth piece was read after %v, want %v; %d were forgotten, want %d", late, test.last, forgotten, test.forgotten)
				}
			})
		})
	}
}
